import { useEffect, useState } from "react";
import { flushSync } from "react-dom";
import type { Schemas } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { streamEvents } from "@/api/sse";
import { LogCursors } from "./cursors";
import { appendLines, type LogLine, toLogLine } from "./lines";

const FLUSH_INTERVAL_MS = 150;
const MAX_PENDING_LINES = 10_000;
const RECONNECT_DELAY_MS = 2000;

/** A followed log. It has `ended` while the application is stopped, and resumes when it starts. */
export interface LogStream {
  lines: readonly LogLine[];
  state: "connecting" | "live" | "reconnecting" | "ended" | "failed";
  /** Whether the oldest lines were dropped to limit memory. */
  truncated: boolean;
  /** The instances whose logs could not be read. */
  problems: readonly Schemas["LogProblem"][];
  /** Why the stream has `failed`. It is still tried again. */
  error?: unknown;
}

interface LogSource {
  app: string;
  component?: string;
  /** Earlier lines to load for each instance. */
  tail?: number;
}

const INITIAL: LogStream = { lines: [], truncated: false, state: "connecting", problems: [] };
const LIVE = { state: "live", problems: [], error: undefined } as const;

/** Follow an application's logs. A lost connection resumes without gaps or duplicates. */
export function useLogStream({ app, component = "", tail = 1000 }: LogSource): LogStream {
  const [stream, setStream] = useState(INITIAL);
  useEffect(() => {
    const abort = new AbortController();
    void followLogs({ app, component, tail }, abort.signal, setStream);
    return () => {
      abort.abort();
      setStream(INITIAL);
    };
  }, [app, component, tail]);
  return stream;
}

async function followLogs({ app, ...source }: LogSource, signal: AbortSignal, publish: (stream: LogStream) => void) {
  const cursors = new LogCursors();
  let stream = INITIAL;
  let published = stream;
  let pending: LogLine[] = [];
  let id = 0;
  const merge = () => {
    if (!pending.length) return;
    const lines = appendLines(stream.lines, pending);
    stream = { ...stream, lines, truncated: lines.length < id };
    pending = [];
  };
  const flush = () => {
    if (signal.aborted) return;
    const started = performance.now();
    merge();
    if (stream !== published) flushSync(() => publish(stream));
    published = stream;
    // An update takes longer as lines accumulate. It must leave most of the time to reading and to the user.
    setTimeout(flush, Math.max(FLUSH_INTERVAL_MS, 4 * (performance.now() - started)));
  };
  setTimeout(flush, FLUSH_INTERVAL_MS);
  const onOpen = () => {
    // The stream of a stopped application opens and ends at once.
    if (stream.state !== "ended") stream = { ...stream, ...LIVE };
  };

  while (!signal.aborted) {
    const query = { ...source, follow: true, after: cursors.resume() };
    const path = `/api/v1/apps/${encodeURIComponent(app)}/logs`;
    try {
      for await (const { data } of streamEvents<Schemas["LogEntry" | "LogProblem"]>(path, { signal, query, onOpen })) {
        if (stream.state !== "live") stream = { ...stream, ...LIVE };
        if ("code" in data) stream = addProblem(stream, data);
        else if (cursors.accept(data)) pending.push(toLogLine(data, id++));
        // Timers barely run in a background tab.
        if (pending.length >= MAX_PENDING_LINES) merge();
      }
      stream = { ...stream, state: "ended", problems: [], error: undefined };
    } catch (error) {
      const offline = toProblem(error).code === CONNECTION_FAILED;
      stream = { ...stream, state: offline ? "reconnecting" : "failed", error: offline ? undefined : error };
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY_MS));
  }
}

function addProblem(stream: LogStream, problem: Schemas["LogProblem"]): LogStream {
  // An instance that was removed before it was read has no logs to miss.
  if (problem.code === "NotFound") return stream;
  const others = stream.problems.filter((each) => each.instance !== problem.instance);
  return { ...stream, problems: [...others.slice(-4), problem] };
}
