import type { Schemas } from "@/api/client";

export type AppStatus = Schemas["ApplicationStatus"];

export const RUN_STATUSES = ["running", "warning", "error", "stopped"] as const satisfies AppStatus["status"][];

/** Count the applications in each status, their running instances, and the nodes that these run on. */
export function countStatuses(apps: readonly Pick<AppStatus, "status" | "instances" | "runningOn">[]) {
  const counts = { running: 0, warning: 0, error: 0, stopped: 0, instances: 0 };
  for (const app of apps) {
    counts[app.status] += 1;
    counts.instances += app.instances;
  }
  return { ...counts, nodes: new Set(apps.flatMap((app) => app.runningOn)).size };
}

/** Return the applications with this status whose ID, name or node contains `search`. An empty filter matches all. */
export function filterStatuses<T extends Pick<AppStatus, "id" | "name" | "status" | "runningOn">>(
  apps: readonly T[],
  { search, status }: { search: string; status: string },
): T[] {
  const needle = search.trim().toLowerCase();
  const matches = (app: T) => [app.id, app.name, ...app.runningOn].some((text) => text.toLowerCase().includes(needle));
  return apps.filter((app) => (!status || app.status === status) && matches(app));
}
