const BREAK = /\r\n|\r|\n/g;
const BYTE_ORDER_MARK = "\ufeff";

/** Return text as the editor holds it: with LF line endings and without a byte order mark. */
export function normalizeText(text: string): string {
  return (text.startsWith(BYTE_ORDER_MARK) ? text.slice(1) : text).replace(BREAK, "\n");
}

/**
 * Give normalized text the byte order mark and the line endings of the file that it was edited from.
 *
 * Unchanged lines keep their own endings, even if the file mixes them. Other lines get the most frequent one.
 */
export function restoreText(edited: string, original: string): string {
  const mark = original.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : "";
  const endings: string[] = original.match(BREAK) ?? [];
  const count = (ending: string) => endings.filter((each) => each === ending).length;
  const usual = ["\r\n", "\r"].reduce((best, ending) => (count(ending) > count(best) ? ending : best), "\n");
  if (count(usual) === endings.length) return mark + edited.replaceAll("\n", usual);

  const before = normalizeText(original).split("\n");
  const after = edited.split("\n");
  const shift = before.length - after.length;
  let start = 0;
  while (start < after.length && after[start] === before[start]) start++;
  let end = after.length;
  while (end > start && end + shift > start && after[end - 1] === before[end - 1 + shift]) end--;
  // Between the first and the last change, equal lines are paired in order.
  const unpaired = new Map<string | undefined, (string | undefined)[]>();
  for (let index = end + shift - 1; index >= start; index--) {
    const stack = unpaired.get(before[index]) ?? [];
    stack.push(endings[index]);
    unpaired.set(before[index], stack);
  }
  const findEnding = (line: string, index: number) =>
    index < start ? endings[index] : index >= end ? endings[index + shift] : unpaired.get(line)?.pop();
  const last = after.pop();
  return mark + after.map((line, index) => line + (findEnding(line, index) ?? usual)).join("") + last;
}
