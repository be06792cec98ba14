import { fetchWithToken, type Query, withQuery } from "./client";
import { ApiError, CONNECTION_FAILED, toProblem } from "./errors";

/** A server-sent event whose data is JSON. */
export interface ServerEvent<T> {
  event: string;
  id: string | undefined;
  data: T;
}

/** The event for `data: [DONE]`, with which OpenAI's API ends a stream. Its data is null. */
export const END_OF_STREAM = "end-of-stream";

interface StreamOptions {
  signal: AbortSignal;
  query?: Query;
  /** Send this as JSON, with POST. */
  body?: unknown;
  lastEventId?: string;
  onOpen?: () => void;
}

/**
 * Yield server-sent events until the stream ends or `signal` aborts. `EventSource` cannot send the token.
 *
 * @throws ApiError if the request fails, the connection breaks, or the node sends an `error` event.
 */
export async function* streamEvents<T>(path: string, options: StreamOptions): AsyncGenerator<ServerEvent<T>> {
  const { signal, query, body, lastEventId, onOpen } = options;
  const headers = { Accept: "text/event-stream", ...(lastEventId ? { "Last-Event-ID": lastEventId } : {}) };
  const post = body !== undefined && {
    method: "POST",
    headers: { ...headers, "Content-Type": "application/json" },
    body: JSON.stringify(body),
  };
  let reader: ReadableStreamDefaultReader<string> | undefined;
  try {
    const response = await fetchWithToken(withQuery(path, query), { headers, signal, ...post });
    reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    onOpen?.();
    let rest = "";
    while (reader) {
      const { done, value } = await reader.read();
      if (done) return;
      const parsed = parseEvents<T>(rest + value);
      rest = parsed.rest;
      for (const event of parsed.events) {
        if (signal.aborted) return;
        if (event.event === "error") throw new ApiError(toProblem(event.data));
        yield event;
      }
    }
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof TypeError)) throw error;
    throw new ApiError({ code: CONNECTION_FAILED, detail: "The connection was lost.", where: location.host });
  } finally {
    reader?.cancel().catch(() => undefined);
  }
}

/** Parse the complete events in `text`, and return them with the incomplete rest. Comments are skipped. */
export function parseEvents<T>(text: string): { events: ServerEvent<T>[]; rest: string } {
  const blocks = text.split(/\r?\n\r?\n/);
  const rest = blocks.pop() ?? "";
  const events = blocks.flatMap((block) => {
    const lines = block.split(/\r?\n/);
    const field = (name: string) =>
      lines.filter((line) => line.startsWith(`${name}:`)).map((line) => line.slice(name.length + 1).replace(/^ /, ""));
    const data = field("data").join("\n");
    if (data === "[DONE]") return [{ event: END_OF_STREAM, id: undefined, data: null as T }];
    return data ? [{ event: field("event")[0] ?? "message", id: field("id")[0], data: JSON.parse(data) as T }] : [];
  });
  return { events, rest };
}
