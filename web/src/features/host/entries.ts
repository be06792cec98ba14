import type { Schemas } from "@/api/client";

type Entry = Schemas["NodeLogEntry"];

/** The levels of the node's log, lowest first. */
export const LEVELS = ["debug", "info", "warning", "error"] as const satisfies Entry["level"][];

// SGR parameters: dim, blue, yellow and red.
const LEVEL_STYLES = { debug: 2, info: 34, warning: 33, error: 31 };
const LEVEL_WIDTH = 8;

/** Format an entry for the log viewer. Further lines, such as a traceback's, are indented below the message. */
export function formatEntry({ level, message, fields }: Pick<Entry, "level" | "message" | "fields">): string[] {
  const { exception, ...others } = fields;
  const pairs = Object.entries(others).map(([key, value]) => `${applyStyle(2, `${key}=`)}${value}`);
  const first = [applyStyle(LEVEL_STYLES[level], level.padEnd(LEVEL_WIDTH)) + message, ...pairs].join("  ");
  const lines = (exception ? `${first}\n${exception}` : first).split(/\r\n?|\n/);
  return lines.map((line, index) => (index ? " ".repeat(LEVEL_WIDTH) + line : line));
}

function applyStyle(parameter: number, text: string): string {
  return `\x1b[${parameter}m${text}\x1b[0m`;
}
