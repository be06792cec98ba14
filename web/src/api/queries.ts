import { QueryClient, queryOptions } from "@tanstack/react-query";
import { isAllowed } from "./caller";
import { api, unwrap } from "./client";

/** The cache of all API responses. Live updates invalidate it, and a reconnection repeats the failed queries. */
export const queryClient = new QueryClient({
  defaultOptions: {
    // A node on loopback is reachable even when the browser is offline.
    queries: { retry: false, networkMode: "always", staleTime: 1000 },
    mutations: { networkMode: "always" },
  },
});

/** The node's identity, version and the address of its Temporal UI. */
export const nodeQuery = queryOptions({
  queryKey: ["node"],
  queryFn: () => unwrap(api.GET("/api/v1/node")),
  enabled: () => isAllowed("node.read"),
  staleTime: Number.POSITIVE_INFINITY,
});

/** How often to read a running deployment without a notice. The node sends none while its workers are too busy. */
export const PROGRESS_FALLBACK_MS = 3000;
