export default function VolumesTab() {
  return null;
}
