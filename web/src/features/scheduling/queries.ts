import { queryOptions } from "@tanstack/react-query";
import { isAllowed } from "@/api/caller";
import { api, type Schemas, unwrap } from "@/api/client";

export type PlacementRecord = Schemas["PlacementRecord"];
export type PolicyName = Schemas["SchedulerStatus"]["policy"];

/** Why work waits also depends on providers, pools and groups, whose notices do not name it. */
const WAIT_INTERVAL_MS = 5000;

/** The node's placement policy, and all that can be selected. A change is announced as one of any provider. */
export const schedulerQuery = queryOptions({
  queryKey: ["providers", "scheduler"],
  queryFn: () => unwrap(api.GET("/api/v1/scheduler")),
});

/** Return the query for the latest placement decisions, newest first. */
export function placementsQuery(kind: PlacementRecord["kind"] | undefined) {
  return queryOptions({
    queryKey: ["placements", kind],
    queryFn: async () => (await unwrap(api.GET("/api/v1/placements", { params: { query: { kind } } }))).placements,
  });
}

/** Return the query for the decisions on a task, claim or allocation, and for why it waits. */
export function explanationQuery(id: string) {
  return queryOptions({
    queryKey: ["task", id, "explanation"],
    queryFn: () => unwrap(api.GET("/api/v1/placements/{task_id}", { params: { path: { task_id: id } } })),
    refetchInterval: ({ state }) => (state.data?.waiting && !state.error ? WAIT_INTERVAL_MS : false),
  });
}

/** This node's membership of the network, and the peers that are members too. */
export const membersQuery = queryOptions({
  queryKey: ["peers", "members"],
  async queryFn() {
    const [own, { peers }] = await Promise.all([unwrap(api.GET("/api/v1/network")), unwrap(api.GET("/api/v1/peers"))]);
    return { own, peers: peers.filter(({ verified, status }) => verified && status !== "revoked") };
  },
  enabled: () => isAllowed("network.read"),
});
