import { replaceEqualDeep } from "@tanstack/react-query";
import { createStore, useStore } from "@/lib/store";
import { caller, permits, selectedProject } from "./caller";
import { api, unwrap } from "./client";
import { createInvalidator, listNetworkApps } from "./invalidation";
import { queryClient } from "./queries";
import { openSocket } from "./socket";
import { getSignInId, storedSession, token } from "./token";

/** `connecting` lasts until the first attempt ends. The console keeps trying while it is `disconnected`. */
export type ConnectionState = "connecting" | "connected" | "disconnected";

const RETRY_DELAYS_MS = [100, 500, 1000, 1000, 2000];
const PROBE_INTERVAL_MS = 15_000;
const NETWORK_APPS_INTERVAL_MS = 5000;

/** The state of the connection that carries live updates. */
export const connection = createStore<ConnectionState>("connecting");

/** Return the state of the connection to the node, and render again when it changes. */
export function useConnection(): ConnectionState {
  return useStore(connection);
}

/** Keep the caller's permissions and the cached responses up to date for as long as the user is signed in. */
export function watchChanges(): void {
  const invalidate = createInvalidator(queryClient);
  let current = new AbortController();
  let signInId: string | null | undefined;
  const restart = () => {
    if (signInId === getSignInId()) return;
    signInId = getSignInId();
    current.abort();
    current = new AbortController();
    connection.set("connecting");
    caller.set(null);
    queryClient.clear();
    if (signInId) void stayConnected(current.signal, (data) => invalidate(JSON.parse(data)));
  };
  setInterval(() => document.hidden || invalidate({ changes: listNetworkApps(queryClient) }), NETWORK_APPS_INTERVAL_MS);
  token.subscribe(restart);
  storedSession.subscribe(restart);
  // After the timeout, the page has dropped the queries that the user may not run in the new project.
  selectedProject.subscribe(() => setTimeout(reloadQueries));
  restart();
}

/** Read the caller's permissions again, and return whether the node responded. */
export async function loadCaller(): Promise<boolean> {
  const signInId = getSignInId();
  const signal = AbortSignal.timeout(PROBE_INTERVAL_MS);
  const loaded = await unwrap(api.GET("/api/auth/me", { signal })).catch(() => null);
  if (!loaded || signInId !== getSignInId()) return false;
  if (!permits(loaded, "project.read", selectedProject.get())) selectedProject.set(null);
  caller.set(replaceEqualDeep(caller.get(), loaded));
  return true;
}

async function reloadQueries(): Promise<void> {
  queryClient.removeQueries({ predicate: (query) => query.getObserversCount() === 0 });
  await queryClient.cancelQueries();
  await queryClient.invalidateQueries();
}

async function stayConnected(signal: AbortSignal, onMessage: (data: string) => void): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    // A browser does not reveal why a WebSocket was refused. This request renews the token or signs the user out.
    if (await loadCaller()) {
      const known = caller.get();
      await receive(signal, (data) => {
        failures = 0;
        connection.set("connected");
        onMessage(data);
      });
      if (caller.get() !== known) continue;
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
    const socket = permits(caller.get(), "app.read", null) ? openSocket("/api/v1/changes") : null;
    // A socket stays open when the node hangs or the network drops its packets.
    const probes = setInterval(async () => (await loadCaller()) || end(), PROBE_INTERVAL_MS);
    // The node filters a socket's messages by the permissions that the caller had when it connected.
    const unsubscribe = caller.subscribe(end);
    function end() {
      clearInterval(probes);
      unsubscribe();
      signal.removeEventListener("abort", end);
      socket?.close();
      resolve();
    }
    signal.addEventListener("abort", end);
    if (!socket) return onMessage('{"reset": true}');
    socket.onmessage = (event) => onMessage(event.data);
    socket.onclose = end;
  });
}
