import type { Schemas } from "@/api/client";
import { parseMicroseconds } from "./lines";

// Keeps the request line short. The repeated lines of other instances are dropped on arrival.
const MAX_SENT = 100;

type Entry = Pick<Schemas["LogEntry"], "instance" | "time">;

/** The time of the last line of each instance, from which an interrupted stream resumes. */
export class LogCursors {
  private readonly latest = new Map<string, { time: string; microseconds: number }>();
  private resumed = new Map(this.latest);

  /** Begin a connection, and return the values of its `after` parameter. */
  resume(): string[] {
    this.resumed = new Map(this.latest);
    return [...this.latest]
      .sort(([, a], [, b]) => b.microseconds - a.microseconds)
      .slice(0, MAX_SENT)
      .map(([instance, { time }]) => `${instance}@${time}`);
  }

  /**
   * Record a line, and return whether it is new. It is compared only with earlier connections, because the two
   * output streams of an instance may arrive slightly out of order.
   */
  accept({ instance, time }: Entry): boolean {
    if (!time) return true;
    const microseconds = parseMicroseconds(time);
    if (microseconds <= (this.resumed.get(instance)?.microseconds ?? 0)) return false;
    if (microseconds > (this.latest.get(instance)?.microseconds ?? 0))
      this.latest.set(instance, { time, microseconds });
    return true;
  }
}
