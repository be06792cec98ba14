import { createStore, useStore } from "@/lib/store";
import { api } from "./client";
import { createInvalidator } from "./invalidation";
import { queryClient } from "./queries";
import { openSocket } from "./socket";
import { token } from "./token";

/** `connecting` lasts until the first attempt ends. The console keeps trying while it is `disconnected`. */
export type ConnectionState = "connecting" | "connected" | "disconnected";

const RETRY_DELAYS_MS = [100, 500, 1000, 1000, 2000];
const PROBE_INTERVAL_MS = 15_000;

/** The state of the connection that carries live updates. */
export const connection = createStore<ConnectionState>("connecting");

/** Return the state of the connection to the node, and render again when it changes. */
export function useConnection(): ConnectionState {
  return useStore(connection);
}

/** Keep the cached responses up to date for as long as the user is signed in. */
export function watchChanges(): void {
  const invalidate = createInvalidator(queryClient);
  let session = new AbortController();
  const restart = () => {
    session.abort();
    session = new AbortController();
    connection.set("connecting");
    if (token.get()) void stayConnected(session.signal, (data) => invalidate(JSON.parse(data)));
    else queryClient.clear();
  };
  token.subscribe(restart);
  restart();
}

async function stayConnected(signal: AbortSignal, onMessage: (data: string) => void): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    // A browser does not reveal why a WebSocket was refused. The probe signs the user out if the token is the reason.
    if (failures === 0 || (await isResponding())) {
      await receive(signal, (data) => {
        failures = 0;
        connection.set("connected");
        onMessage(data);
      });
    }
    if (signal.aborted) return;
    connection.set("disconnected");
    const delayMs = RETRY_DELAYS_MS[Math.min(failures++, RETRY_DELAYS_MS.length - 1)];
    await new Promise((resolve) => setTimeout(resolve, delayMs));
  }
}

function receive(signal: AbortSignal, onMessage: (data: string) => void): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const socket = openSocket("/api/v1/changes");
    // A socket stays open when the node hangs or the network drops its packets.
    const probes = setInterval(async () => (await isResponding()) || end(), PROBE_INTERVAL_MS);
    function end() {
      clearInterval(probes);
      signal.removeEventListener("abort", end);
      socket.close();
      resolve();
    }
    signal.addEventListener("abort", end);
    socket.onmessage = (event) => onMessage(event.data);
    socket.onclose = end;
  });
}

function isResponding(): Promise<boolean> {
  return api.GET("/api/v1/node", { signal: AbortSignal.timeout(PROBE_INTERVAL_MS) }).then(
    () => true,
    () => false,
  );
}
