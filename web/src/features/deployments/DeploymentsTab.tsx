export default function DeploymentsTab() {
  return null;
}
