export default function EventsTab() {
  return null;
}
