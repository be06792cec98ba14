import { useEffect, useState } from "react";
import type { Schemas } from "@/api/client";
import { streamEvents } from "@/api/sse";
import { INITIAL_STREAM, LogBuffer, type LogStream, RECONNECT_DELAY_MS } from "@/components/logs";
import { formatEntry } from "./entries";

// All that the node keeps.
const TAIL = 5000;

interface Selection {
  level: Schemas["NodeLogEntry"]["level"];
  /** Whether to include the API's access log. */
  requests: boolean;
}

/** Follow the node's own log. A lost connection resumes after the last entry, also across a restart. */
export function useNodeLog({ level, requests }: Selection): LogStream {
  const [stream, setStream] = useState(INITIAL_STREAM);
  useEffect(() => {
    const abort = new AbortController();
    void followLog({ level, requests }, abort.signal, new LogBuffer(abort.signal, setStream));
    return () => {
      abort.abort();
      setStream(INITIAL_STREAM);
    };
  }, [level, requests]);
  return stream;
}

async function followLog(selection: Selection, signal: AbortSignal, buffer: LogBuffer): Promise<void> {
  const onOpen = () => buffer.setState("live");
  let after = 0;
  while (!signal.aborted) {
    const options = { signal, onOpen, query: { ...selection, follow: true, tail: TAIL, after } };
    try {
      for await (const { data } of streamEvents<Schemas["NodeLogEntry"]>("/api/v1/node/logs", options)) {
        after = data.id;
        const stream = data.level === "error" ? "stderr" : "stdout";
        for (const text of formatEntry(data)) buffer.append({ text, time: data.time, stream });
      }
    } catch (error) {
      buffer.fail(error);
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY_MS));
  }
}
