export default function DomainsTab() {
  return null;
}
