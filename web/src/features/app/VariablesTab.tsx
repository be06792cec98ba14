export default function VariablesTab() {
  return null;
}
