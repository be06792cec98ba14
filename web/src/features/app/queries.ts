import { queryOptions } from "@tanstack/react-query";
import { useOutletContext } from "react-router";
import { api, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";

export type App = Schemas["AppView"];

/** An application's status, components and latest deployment. */
export function appQuery(app: string) {
  return queryOptions({
    queryKey: ["app", app],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}", { params: { path: { app } } })),
  });
}

/** Return the application of the current route. Only its tabs can use this. */
export function useApp(): App {
  return useOutletContext<App>();
}

/** Load an application and the lists again, so that a request's effect shows without waiting for a live update. */
export function refreshApp(app: string): void {
  void queryClient.invalidateQueries({ queryKey: ["app", app] });
  void queryClient.invalidateQueries({ queryKey: ["apps"] });
}
