import { matchPath } from "react-router";
import type { Action } from "@/api/caller";

/** The permission that each page needs. The first pattern that matches applies. */
const PAGE_ACTIONS: readonly (readonly [pattern: string, action: Action])[] = [
  ["/", "app.read"],
  ["/import", "app.create"],
  ["/apps/:app/logs", "logs.read"],
  ["/apps/:app/variables", "app.configure"],
  ["/apps/:app/terminal", "app.exec"],
  ["/apps/:app/orchestration", "app.configure"],
  ["/apps/:app/code", "code.read"],
  ["/apps/*", "app.read"],
  ["/resources/*", "resource.read"],
  ["/models", "node.read"],
  ["/services", "service.read"],
  ["/backups/*", "backup.read"],
  ["/volumes", "volume.read"],
  ["/moves", "app.read"],
  ["/tasks/new", "task.run"],
  ["/tasks/schedules", "app.read"],
  ["/tasks/*", "task.read"],
  ["/gpus", "provider.read"],
  ["/gpus/claims/new", "task.run"],
  ["/gpus/claims/*", "task.read"],
  ["/scheduling/policy", "provider.read"],
  ["/scheduling/simulation", "placement.simulate"],
  ["/scheduling/pools", "provider.read"],
  ["/scheduling/groups", "group.read"],
  ["/scheduling/*", "task.read"],
  ["/providers", "provider.read"],
  ["/network", "network.read"],
  ["/status", "app.read"],
  ["/alerts/*", "alert.read"],
  ["/host", "node.read"],
  ["/host/log", "node.read_logs"],
  ["/projects", "project.read"],
  ["/projects/quotas", "quota.read"],
  ["/costs/*", "cost.read"],
  ["/access/users", "user.read"],
  ["/access/bindings", "binding.read"],
  ["/access/tokens", "account.read"],
  ["/access/*", "role.read"],
  ["/temporal", "temporal.access"],
  ["/registries", "registry.read"],
  ["/audit", "audit.read"],
];

/** Return the permission that the page at a path needs, or undefined if there is no such page. */
export function findPageAction(path: string): Action | undefined {
  const pathname = path.split(/[?#]/)[0] ?? "";
  return PAGE_ACTIONS.find(([pattern]) => matchPath(pattern, pathname))?.[1];
}
