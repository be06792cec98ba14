/** Log lines in the form that the viewer shows, and the bounded list that holds them. */

import type { Schemas } from "@/api/client";

import { parseAnsi, type StyleRun } from "./ansi";

type LogEntry = Schemas["LogEntry"];

export const MAX_LINES = 100_000;
export const MAX_LINE_LENGTH = 4_000;
const MAX_TOTAL_LENGTH = 30_000_000;
// A style run takes about as much memory as this many characters.
const RUN_LENGTH = 40;

/** A line that is safe to show. `omitted` counts the characters that were cut off its end. */
export interface LogLine {
  id: number;
  text: string;
  runs: StyleRun[];
  omitted: number;
  /** Microseconds since the epoch. */
  time?: number | undefined;
  component?: string | undefined;
  instance?: string | undefined;
  stream?: string | undefined;
  traceUrl?: string | undefined;
}

/** Convert an entry of the API, or bare text, to a line. `id` must be unique among the lines of a viewer. */
export function toLogLine(entry: Pick<LogEntry, "text"> & Partial<LogEntry>, id: number): LogLine {
  const { text, runs } = parseAnsi(entry.text);
  const omitted = Math.max(0, text.length - MAX_LINE_LENGTH);
  return {
    id,
    // A slice would keep the whole original in memory.
    text: entry.text.length > MAX_LINE_LENGTH ? structuredClone(text.slice(0, MAX_LINE_LENGTH)) : text,
    runs,
    omitted,
    time: entry.time ? parseMicroseconds(entry.time) : undefined,
    component: entry.component,
    instance: entry.instance,
    stream: entry.stream,
    traceUrl: entry.trace_url ?? undefined,
  };
}

/** Return the short name of the instance that wrote a line, such as `web-r2-0`. A run of a job has none. */
export function getReplicaName({ component, instance }: LogLine): string | undefined {
  const suffix = instance && /-r\d+-\d+$/.exec(instance)?.[0];
  return component && suffix ? `${component}${suffix}` : undefined;
}

/** Convert plain output, such as that of a build, to lines. */
export function toLogLines(texts: readonly string[]): LogLine[] {
  return texts.map((text, id) => toLogLine({ text }, id));
}

/** Parse an RFC 3339 time to microseconds since the epoch. `Date` has only milliseconds. */
export function parseMicroseconds(time: string): number {
  const fraction = /\.(\d+)/.exec(time)?.[1] ?? "";
  return Date.parse(time) * 1000 + Number(fraction.slice(3, 6).padEnd(3, "0"));
}

/** Return `lines` with `added` merged in by time, without the oldest lines that exceed the limits. */
export function appendLines(lines: readonly LogLine[], added: readonly LogLine[]): LogLine[] {
  // The sort is stable, and takes linear time for the usual input, which is in order already.
  const all = lines.concat(added).sort((a, b) => (a.time ?? 0) - (b.time ?? 0));
  let total = 0;
  const last = all.findLastIndex((line, index) => {
    total += line.text.length + line.runs.length * RUN_LENGTH;
    return total > MAX_TOTAL_LENGTH || all.length - index > MAX_LINES;
  });
  return last < 0 ? all : all.slice(last + 1);
}

/** Return lines as the content of a log file: time in UTC, instance, then text. */
export function formatLogFile(lines: readonly LogLine[]): string {
  return lines
    .map((line) => {
      const time = line.time === undefined ? "" : `${new Date(line.time / 1000).toISOString()} `;
      return `${time}${line.instance ? `${line.instance} ` : ""}${line.text}${line.omitted ? "…" : ""}\n`;
    })
    .join("");
}
