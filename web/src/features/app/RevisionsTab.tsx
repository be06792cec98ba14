export default function RevisionsTab() {
  return null;
}
