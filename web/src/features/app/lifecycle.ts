import type { CliArgument } from "@/lib/cli";
import type { App } from "./queries";

export type Action = "deploy" | "start" | "stop" | "restart" | "delete";

/** The permission that each action needs. */
export const PERMISSIONS = {
  deploy: "app.deploy",
  start: "app.operate",
  stop: "app.operate",
  restart: "app.operate",
  delete: "app.delete",
} as const satisfies Record<Action, string>;

/** Options of an action: `component` for restart, `fetch` for deploy, and `deleteData` for delete. */
export interface ActionOptions {
  component?: string;
  fetch?: boolean;
  deleteData?: boolean;
}

type AppState = Pick<App, "status" | "revision"> & { components: readonly { instances: readonly unknown[] }[] };

/** Return whether a change is in progress, in which case the node refuses another. */
export function isChanging(app: Pick<App, "status">): boolean {
  return ["deploying", "stopping", "deleting"].includes(app.status);
}

/** Return whether an application has anything to stop or restart. */
export function isActive(app: AppState): boolean {
  return ["running", "degraded"].includes(app.status) || app.components.some(({ instances }) => instances.length > 0);
}

/** Return the action that runs an application: one that has run before starts at the same revision. */
export function getRunAction(app: AppState): "start" | "deploy" {
  return app.revision ? "start" : "deploy";
}

/** Return the arguments of the `iarnet` command that performs an action. */
export function getCliArguments(action: Action, app: string, options: ActionOptions = {}): CliArgument[] {
  if (action === "deploy") return [action, app, options.fetch === false && "--no-fetch"];
  if (action === "delete") return ["apps", "rm", app, !!options.deleteData && "--delete-data"];
  return ["apps", action, app, ...(action === "restart" && options.component ? ["-c", options.component] : [])];
}

/** Return the latest deployment if it failed, whether or not it was rolled back. */
export function getFailedDeployment({ deployment }: Pick<App, "deployment">) {
  return deployment && ["failed", "rolled-back"].includes(deployment.status) ? deployment : undefined;
}

/** Return the providers that a component has instances on. */
export function listProviders(component: { instances: readonly { provider_id: string }[] }): string[] {
  return [...new Set(component.instances.map((instance) => instance.provider_id))];
}

/** Return whether an application runs a managed resource, which alone changes its source, size and existence. */
export function isResource(app: Pick<App, "name" | "git">): boolean {
  return app.git.url === `resource:${app.name}`;
}

/** Return whether an application's code was uploaded, so that it has no branch. */
export function isUploaded(app: Pick<App, "git">): boolean {
  return app.git.url.startsWith("upload:");
}

/** Return the status to show for an application. One that runs with problems says so. */
export function getShownStatus({ status, problems }: Pick<App, "status" | "problems">) {
  return status === "running" && problems.length > 0 ? "with-problems" : status;
}
