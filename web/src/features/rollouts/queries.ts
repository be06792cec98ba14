import { queryOptions } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";

export type Rollout = Schemas["RolloutView"];

/** Return the query for the recent rollouts of all applications or of `app`, newest first. */
export function rolloutsQuery(app?: string) {
  return queryOptions({
    queryKey: ["apps", "rollouts", app],
    queryFn: async () => (await unwrap(api.GET("/api/v1/rollouts", { params: { query: { app } } }))).rollouts,
  });
}
