import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { PROGRESS_FALLBACK_MS, queryClient } from "@/api/queries";

export type Move = Schemas["Move"];

/** The newest moves. Their changes are announced as those of their applications. */
export const movesQuery = queryOptions({
  queryKey: ["apps", "moves"],
  queryFn: async () => (await unwrap(api.GET("/api/v1/moves", { params: { query: { limit: 1000 } } }))).moves,
  refetchInterval: ({ state }) =>
    state.data?.some(({ status }) => status === "running") ? PROGRESS_FALLBACK_MS : false,
});

/** Return the request options that select a move. */
export function selectMove({ app, id }: Move) {
  return { params: { path: { app, move_id: id } } };
}

/** Load the moves again, and resolve when they are current. */
export function reloadMoves(): Promise<void> {
  return queryClient.invalidateQueries({ queryKey: movesQuery.queryKey });
}

/** Return the keys of the volumes that a plan moves, as one text. */
export function formatVolumes(plan: Schemas["MovePlan"]): string {
  return plan.volumes.map(({ key }) => key).join(", ");
}
