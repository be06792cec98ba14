import type { LucideIcon } from "lucide-react";

/** An entry of the command palette. */
export interface Command {
  id: string;
  label: string;
  /** The application that the command belongs to, or the name of the setting that it changes. */
  detail?: string;
  /** Further words that find the command, such as its English name in a translated console. */
  keywords?: string;
  icon: LucideIcon;
  run: () => unknown;
}

/** Return the commands that contain every word of the search: exact labels first, then prefixes, then the rest. */
export function searchCommands<T extends Pick<Command, "label" | "detail" | "keywords">>(
  commands: readonly T[],
  search: string,
): T[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  const rank = ({ label, detail = "" }: T) => {
    const names = [label.toLowerCase(), detail.toLowerCase()];
    const rankWord = (word: string) => (names.includes(word) ? 0 : names.some((name) => name.startsWith(word)) ? 1 : 2);
    return words.reduce((sum, word) => sum + rankWord(word), 0);
  };
  return commands
    .filter(({ label, detail = "", keywords = "" }) => {
      const text = `${label} ${detail} ${keywords}`.toLowerCase();
      return words.every((word) => text.includes(word));
    })
    .map((command) => ({ command, rank: rank(command) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ command }) => command);
}
