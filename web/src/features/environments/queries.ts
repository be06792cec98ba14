import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";

/** Return the query for the environments and previews that an application is one of. */
export function environmentsQuery(app: string) {
  return queryOptions({
    // Under "apps", because a change of any of the environments affects it.
    queryKey: ["apps", "environments", app],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/environments", { params: { path: { app } } })),
  });
}
