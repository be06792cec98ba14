import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import type { Changes, Draft } from "./changes";

/** The components of an application with its stored overrides and `settings` applied. */
export function draftQuery(app: string, settings: Changes = {}) {
  return queryOptions({
    queryKey: ["app", app, "draft", settings],
    // The client's types widen tuples to arrays.
    queryFn: () =>
      unwrap(api.POST("/api/v1/apps/{app}/draft", { params: { path: { app } }, body: { settings } })) as Promise<Draft>,
  });
}

/** The overrides that are stored for an application. */
export function overridesQuery(app: string) {
  return queryOptions({
    queryKey: ["app", app, "settings"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/settings", { params: { path: { app } } })),
  });
}

/** The backing services that can be added. */
export const catalogQuery = queryOptions({
  queryKey: ["catalog"],
  queryFn: () => unwrap(api.GET("/api/v1/catalog")),
  staleTime: Number.POSITIVE_INFINITY,
});
