/** Show text in which backticks mark code, as in the API's hints. */
export function InlineCode({ text }: { text: string }) {
  return text.split(/`([^`]+)`/).map((part, index) =>
    index % 2 ? (
      <code key={index} className="rounded-sm bg-fg/8 px-1 py-px text-[0.92em] text-fg">
        {part}
      </code>
    ) : (
      part
    ),
  );
}
