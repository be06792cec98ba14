import type { Query, QueryClient, QueryKey } from "@tanstack/react-query";

/** A message of `WS /api/v1/changes`. OpenAPI cannot describe WebSocket messages. */
export interface ChangeMessage {
  reset?: boolean;
  changes?: { kind: keyof typeof LIST_KEYS; name: string }[];
}

/**
 * The lists that each kind of subject affects. A pool shows its providers' capacity, a group its peers' status, and a
 * resource the status of its application, allocation or restore.
 */
const LIST_KEYS = {
  alert: ["alerts"],
  app: ["apps", "jobs", "placements", "quotas", "resources"],
  backup: ["backups", "resources"],
  backup_target: ["backup-targets"],
  provider: ["providers", "pools"],
  peer: ["peers", "groups"],
  group: ["groups"],
  pool: ["pools"],
  project: ["projects", "quotas", "bindings", "backup-targets"],
  resource: ["resources"],
  service: ["services"],
  task: ["tasks", "jobs", "placements", "quotas", "resources"],
  user: ["users", "tokens"],
  task_template: ["task-templates"],
};
const LIVE_KEYS: readonly unknown[] = ["node", "app", "task", ...Object.values(LIST_KEYS).flat()];

/** Return whether a message makes the query with this key stale. */
export function isAffected(key: QueryKey, message: ChangeMessage): boolean {
  if (message.reset) return LIVE_KEYS.includes(key[0]);
  return (message.changes ?? []).some(
    // A notice without a name stands for every subject of its kind.
    ({ kind, name }) => LIST_KEYS[kind]?.includes(key[0] as string) || (key[0] === kind && (!name || key[1] === name)),
  );
}

/** Return notices for the displayed applications of other controllers, whose changes this node does not announce. */
export function listNetworkApps(client: QueryClient): NonNullable<ChangeMessage["changes"]> {
  type App = { name?: string; controller?: string };
  const shown = client
    .getQueryCache()
    .findAll({ type: "active", predicate: ({ queryKey }) => queryKey[0] === "app" || queryKey[0] === "apps" })
    .map((query) => query.state.data as (App & { apps?: App[] }) | undefined)
    .flatMap((data) => (Array.isArray(data?.apps) ? data.apps : [data]));
  return shown.flatMap((app) => (app?.controller && app.name ? [{ kind: "app" as const, name: app.name }] : []));
}

/**
 * Return a function that refetches the queries that a message affects.
 *
 * A request in flight may predate the change, so it is repeated once it ends. Canceling it instead would show nothing
 * for as long as changes arrive faster than responses.
 */
export function createInvalidator(client: QueryClient): (message: ChangeMessage) => void {
  const outdated = new WeakSet<Query>();
  const invalidate = (query: Query) => {
    if (query.state.fetchStatus === "fetching") outdated.add(query);
    else void client.invalidateQueries({ queryKey: query.queryKey, exact: true });
  };
  client.getQueryCache().subscribe(({ query }) => {
    if (query.state.fetchStatus === "idle" && outdated.delete(query)) setTimeout(() => invalidate(query));
  });
  return (message) => {
    for (const query of client.getQueryCache().getAll()) {
      if (isAffected(query.queryKey, message) || (message.reset && query.state.status === "error")) invalidate(query);
    }
  };
}
