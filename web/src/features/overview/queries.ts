import { queryOptions } from "@tanstack/react-query";
import { isAllowed } from "@/api/caller";
import { api, type Schemas, unwrap } from "@/api/client";
import { toProblem } from "@/api/errors";

/** How often measurements are fetched. Everything else is pushed. */
export const USAGE_INTERVAL_MS = 5000;

/** The number of applications in each status, and the first few that are failed or degraded. */
export const appsQuery = queryOptions({
  queryKey: ["apps", "overview"],
  queryFn: () =>
    unwrap(
      api.GET("/api/v1/apps", { params: { query: { status: ["failed", "degraded"], order: "updated", limit: 5 } } }),
    ),
});

/** The providers with their measured capacity. */
export const providersQuery = queryOptions({
  queryKey: ["providers", "overview"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/providers"))).providers,
  refetchInterval: USAGE_INTERVAL_MS,
});

/** The other nodes. A process that serves only the API has none. */
export const peersQuery = queryOptions({
  queryKey: ["peers", "overview"],
  queryFn: () =>
    unwrap(api.GET("/api/v1/peers")).then(
      (list) => list.peers,
      (error) => (toProblem(error).code === "Conflict" ? [] : Promise.reject(error)),
    ),
  enabled: () => isAllowed("peer.read"),
});

/** Whether the node reaches its database and Temporal. */
export const dependenciesQuery = queryOptions({
  queryKey: ["node", "health"],
  queryFn: () =>
    api.GET("/api/health").then(
      () => true,
      (error) => (toProblem(error).status === 503 ? false : Promise.reject(error)),
    ),
  refetchInterval: 15_000,
});

/** The most recent deployments of all applications that have one of the statuses. */
export function deploymentsQuery(status: Schemas["Deployment"]["status"][], limit: number) {
  return queryOptions({
    queryKey: ["apps", "deployments", status, limit],
    queryFn: async () =>
      (await unwrap(api.GET("/api/v1/deployments", { params: { query: { status, limit } } }))).deployments,
  });
}
