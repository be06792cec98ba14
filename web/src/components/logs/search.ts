/** Case-insensitive search for literal text in log lines. */

import type { Style } from "./ansi";
import type { LogLine } from "./lines";

const MAX_HIGHLIGHTS = 100;

/** A piece of a line with one style. */
export interface Segment {
  start: number;
  text: string;
  style: Style;
  matched: boolean;
}

/** Return the pattern for a search text, or null if it is empty. */
export function compileSearch(query: string): RegExp | null {
  return query ? new RegExp(query.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "gi") : null;
}

/** Return the indexes of the lines that match. */
export function findMatches(lines: readonly LogLine[], pattern: RegExp | null): number[] {
  return pattern ? [...lines.keys()].filter((index) => lines[index]?.text.search(pattern) !== -1) : [];
}

/** Split a line wherever its style changes, or a match begins or ends. */
export function splitSegments({ text, runs }: LogLine, pattern: RegExp | null): Segment[] {
  const matches = [...(pattern ? text.matchAll(pattern) : [])]
    .slice(0, MAX_HIGHLIGHTS)
    .map((match) => [match.index, match.index + match[0].length] as const);
  const starts = [...new Set([0, ...runs.map((run) => run.start), ...matches.flat()])]
    .filter((start) => start < text.length)
    .sort((a, b) => a - b);
  return starts.map((start, index) => ({
    start,
    text: text.slice(start, starts[index + 1]),
    style: runs.findLast((run) => run.start <= start)?.style ?? {},
    matched: matches.some(([from, to]) => from <= start && start < to),
  }));
}
