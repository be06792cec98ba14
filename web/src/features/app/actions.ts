import { api, type Schemas, unwrap } from "@/api/client";
import type { Action, ActionOptions } from "./lifecycle";

/**
 * Start an action and return its run, which has not ended yet.
 *
 * @throws ApiError if the node refuses it.
 */
export function startAction(action: Action, app: string, options: ActionOptions = {}): Promise<Schemas["RunAccepted"]> {
  const params = { path: { app } };
  switch (action) {
    case "deploy":
      return unwrap(api.POST("/api/v1/apps/{app}/deploy", { params, body: { fetch: options.fetch ?? true } }));
    case "start":
      return unwrap(api.POST("/api/v1/apps/{app}/start", { params }));
    case "stop":
      return unwrap(api.POST("/api/v1/apps/{app}/stop", { params }));
    case "restart":
      return unwrap(api.POST("/api/v1/apps/{app}/restart", { params, body: { component: options.component } }));
    case "delete":
      return unwrap(
        api.DELETE("/api/v1/apps/{app}", { params: { ...params, query: { keep_data: !options.deleteData } } }),
      );
  }
}
