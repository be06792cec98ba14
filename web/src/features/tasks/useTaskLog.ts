import { useEffect, useState } from "react";
import type { Schemas } from "@/api/client";
import { streamEvents } from "@/api/sse";
import { INITIAL_STREAM, LogBuffer, type LogStream, RECONNECT_DELAY_MS } from "@/components/logs";

/** Follow a task's output until the task has finished. Each line's `component` is its attempt, such as `#1`. */
export function useTaskLog(id: string): LogStream {
  const [stream, setStream] = useState(INITIAL_STREAM);
  useEffect(() => {
    const abort = new AbortController();
    void followLog(id, abort.signal, setStream);
    return () => {
      abort.abort();
      setStream(INITIAL_STREAM);
    };
  }, [id]);
  return stream;
}

async function followLog(id: string, signal: AbortSignal, publish: (stream: LogStream) => void): Promise<void> {
  const buffer = new LogBuffer(signal, publish);
  const path = `/api/v1/tasks/${encodeURIComponent(id)}/logs`;
  const onOpen = () => buffer.setState("live");
  let after = 0;
  while (!signal.aborted) {
    const query = { follow: true, after };
    try {
      for await (const { data } of streamEvents<Schemas["TaskLogLine" | "Task"]>(path, { signal, query, onOpen })) {
        if ("offset" in data) {
          buffer.append({ ...data, text: data.text.replace(/\r$/, ""), component: `#${data.attempt}` });
          after = data.offset;
        } else if (data.finished_at) {
          // Only this event marks the end: a node that shuts down also closes the stream.
          return buffer.setState("ended");
        }
      }
    } catch (error) {
      buffer.fail(error);
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY_MS));
  }
}
