import { EventSourceParserStream } from "eventsource-parser/stream";
import { createUnreachableError, IarnetError } from "./errors.js";
import { GATEWAY_STATUSES } from "./transport.js";

const RETRY_DELAY_MS = 500;
// A connection that lasts this long ends an outage, even if it has nothing to deliver.
const STABLE_MS = 10_000;

/** Limits how long an outage may last. */
export class RetryBudget {
  private failingSince: number | undefined;

  constructor(private readonly reconnectMs: number) {}

  /** End the current outage. */
  recordSuccess(): void {
    this.failingSince = undefined;
  }

  /** Wait for the next attempt. Throws `error` if it is permanent or has lasted too long. */
  async recordFailure(error: unknown): Promise<void> {
    if (!(error instanceof IarnetError)) throw error;
    if (error.code !== "NodeUnreachable" && ![429, ...GATEWAY_STATUSES].includes(error.status)) throw error;
    this.failingSince ??= performance.now();
    if (performance.now() - this.failingSince >= this.reconnectMs) throw error;
    await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
  }
}

/**
 * Yield server-sent events, and reconnect for as long as the budget allows. The reader stops at the last event, so a
 * connection that ends is always a broken one.
 */
export async function* readEvents(
  connect: (headers: Record<string, string>) => Promise<Response>,
  budget: RetryBudget,
  where: string,
): AsyncGenerator<{ name: string | undefined; data: unknown }, never> {
  let lastId = "";
  for (;;) {
    let openedAt = Number.POSITIVE_INFINITY;
    try {
      const { body } = await connect(lastId ? { "Last-Event-ID": lastId } : {});
      openedAt = performance.now();
      const events = body?.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream());
      for await (const { event, id, data } of events ?? []) {
        if (event === "error") throw new IarnetError(JSON.parse(data));
        if (id && id !== lastId) {
          lastId = id;
          budget.recordSuccess();
        }
        yield { name: event, data: JSON.parse(data) };
      }
      throw createUnreachableError(where, "the stream ended unexpectedly.");
    } catch (error) {
      if (performance.now() - openedAt > STABLE_MS) budget.recordSuccess();
      await budget.recordFailure(error);
    }
  }
}
