/** The tabs that follow the overview. Each name is also the tab's path. */
export const TABS = ["deployments", "logs", "metrics", "variables", "data", "jobs", "settings"] as const;

/** The tabs that the server of a managed resource lacks, because it has no repository. */
export const SOURCE_TABS: readonly string[] = ["variables", "jobs"];

/** What the command palette finds in an application: a name, and the path below the application. */
export const APP_DESTINATIONS = [
  ...([...TABS, "environments", "orchestration", "code", "terminal"] as const).map((name) => [name, name] as const),
  ["revisions", "deployments?revision=latest"],
  ["events", "deployments#events"],
  ["bindings", "data"],
  ["volumes", "data#volumes"],
  ["domains", "settings#domains"],
  ["scaling", "settings#scaling"],
  ["firewall", "settings#firewall"],
] as const;
