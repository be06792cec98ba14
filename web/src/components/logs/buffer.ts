import { flushSync } from "react-dom";
import type { Schemas } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { appendLines, type LogLine, toLogLine } from "./lines";

const FLUSH_INTERVAL_MS = 150;
const MAX_PENDING_LINES = 10_000;

export const RECONNECT_DELAY_MS = 2000;

/** A followed log. That of an application has `ended` while it is stopped, and resumes when it starts. */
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

export const INITIAL_STREAM: LogStream = { lines: [], truncated: false, state: "connecting", problems: [] };

/** The color of each state of a stream. */
export const STREAM_TONES = {
  connecting: "neutral",
  live: "success",
  reconnecting: "warning",
  ended: "neutral",
  failed: "danger",
} as const;

/** Collects the lines and the state of a followed log, and publishes them in batches until `signal` aborts. */
export class LogBuffer {
  stream = INITIAL_STREAM;
  private published = INITIAL_STREAM;
  private pending: LogLine[] = [];
  private count = 0;

  constructor(signal: AbortSignal, publish: (stream: LogStream) => void) {
    const flush = () => {
      if (signal.aborted) return;
      const started = performance.now();
      this.merge();
      if (this.stream !== this.published) flushSync(() => publish(this.stream));
      this.published = this.stream;
      // An update takes longer as lines accumulate. It must leave most of the time to reading and to the user.
      setTimeout(flush, Math.max(FLUSH_INTERVAL_MS, 4 * (performance.now() - started)));
    };
    setTimeout(flush, FLUSH_INTERVAL_MS);
  }

  /** Add a line. */
  append(entry: Parameters<typeof toLogLine>[0]): void {
    this.pending.push(toLogLine(entry, this.count++));
    // Timers barely run in a background tab.
    if (this.pending.length >= MAX_PENDING_LINES) this.merge();
  }

  /** Enter a state that has no error. */
  setState(state: "live" | "ended"): void {
    if (this.stream.state !== state) this.stream = { ...this.stream, state, problems: [], error: undefined };
  }

  /** Record why the connection ended. */
  fail(error: unknown): void {
    const offline = toProblem(error).code === CONNECTION_FAILED;
    this.stream = { ...this.stream, state: offline ? "reconnecting" : "failed", error: offline ? undefined : error };
  }

  private merge(): void {
    if (!this.pending.length) return;
    const lines = appendLines(this.stream.lines, this.pending);
    this.stream = { ...this.stream, lines, truncated: lines.length < this.count };
    this.pending = [];
  }
}
