export default function OrchestrationTab() {
  return null;
}
