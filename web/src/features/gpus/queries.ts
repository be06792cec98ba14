import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type Claim = Schemas["Claim"];

/** Utilization changes without a notice. */
const MEASURE_INTERVAL_MS = 10_000;

/** The devices of this node and its peers, with their holders. */
export const devicesQuery = queryOptions({
  queryKey: ["providers", "devices"],
  queryFn: () => unwrap(api.GET("/api/v1/gpus")),
  refetchInterval: MEASURE_INTERVAL_MS,
});

/** The claims, newest first. */
export const claimsQuery = queryOptions({
  queryKey: ["tasks", "claims"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/claims"))).claims,
});

/** Return the query for one claim. */
export function claimQuery(id: string) {
  return queryOptions({
    queryKey: ["task", id, "claim"],
    queryFn: () => unwrap(api.GET("/api/v1/claims/{claim_id}", selectClaim(id))),
  });
}

/** Return the request options that select a claim. */
export function selectClaim(id: string) {
  return { params: { path: { claim_id: id } } };
}
