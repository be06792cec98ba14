import { createStore } from "@/lib/store";

/** The page that does the work of a command. `:app` is the application or the resource that the command names. */
const PAGES = [
  { command: "iarnet status", label: "status", path: "/apps/:app" },
  { command: "iarnet logs", label: "logs", path: "/apps/:app/logs" },
  { command: "iarnet apps events", label: "deployments", path: "/apps/:app/deployments" },
  { command: "iarnet deployments ls", label: "deployments", path: "/apps/:app/deployments" },
  { command: "iarnet deployments revisions", label: "deployments", path: "/apps/:app/deployments" },
  { command: "iarnet deployments rollouts show", label: "deployments", path: "/apps/:app/deployments" },
  { command: "iarnet env ls", label: "variables", path: "/apps/:app/variables" },
  { command: "iarnet env set", label: "variables", path: "/apps/:app/variables" },
  { command: "iarnet resources set", label: "settings", path: "/resources/:app?settings=open" },
  { command: "iarnet volumes ls", label: "volumes", path: "/volumes" },
  { command: "iarnet backups ls", label: "backups", path: "/backups" },
  { command: "iarnet providers ls", label: "providers", path: "/providers" },
  { command: "iarnet providers create", label: "providers", path: "/providers" },
  { command: "iarnet network show", label: "network", path: "/network" },
  { command: "iarnet network peers ls", label: "network", path: "/network" },
  { command: "iarnet admin registries ls", label: "registries", path: "/registries" },
  { command: "iarnet admin registries set", label: "registries", path: "/registries" },
  { command: "iarnet admin quotas show", label: "quotas", path: "/projects/quotas" },
  { command: "iarnet node logs", label: "nodeLog", path: "/node-log" },
] as const;

/** The commands that change an application, and have a dialog. */
const ACTIONS = [
  { command: "iarnet retry", action: "retry", permission: "app.deploy" },
  { command: "iarnet deploy", action: "deploy", permission: "app.deploy" },
  { command: "iarnet deployments cancel", action: "cancel", permission: "app.operate" },
  { command: "iarnet apps start", action: "start", permission: "app.operate" },
  { command: "iarnet apps stop", action: "stop", permission: "app.operate" },
  { command: "iarnet apps restart", action: "restart", permission: "app.operate" },
] as const;

const APP_ARGUMENT = /(?:^| )-a ([a-z0-9-]+|APP)(?= |$)/;
const APP_OPERAND = /^([a-z0-9][a-z0-9-]*|APP)(?= |$)/;
const ONLY_SETTINGS = /^(--set [a-z0-9-]+\.[\w.-]+=\S+ ?)*$/;

/** `rest` is what follows the command's name, without the application. */
type Arguments = { app: string; rest: string };
export type ActionStep = (typeof ACTIONS)[number] & Arguments;
export type PageStep = { label: (typeof PAGES)[number]["label"]; path: string } & Arguments;

/** The step whose dialog is open. The dialog outlasts the error or the notification that offered it. */
export const requestedStep = createStore<ActionStep | null>(null);

/**
 * Return the console's equivalent of an `iarnet` command, if it has one.
 *
 * `context` replaces the placeholders `APP` and `COMPONENT`. An action with an option that its dialog would ignore has
 * no equivalent.
 */
export function findStep(
  line: string,
  context: { app?: string; component?: string },
): ActionStep | PageStep | undefined {
  const entry = [...PAGES, ...ACTIONS].find(({ command }) => `${line} `.startsWith(`${command} `));
  if (!entry) return undefined;
  const text = line.slice(`${entry.command} `.length).replaceAll("COMPONENT.", `${context.component || "COMPONENT"}.`);
  if ("path" in entry && !entry.path.includes(":app")) return { ...entry, app: "", rest: text };
  const [argument = "", name = "APP"] = APP_ARGUMENT.exec(text) ?? APP_OPERAND.exec(text) ?? [];
  const app = name === "APP" ? context.app : name;
  const rest = text.replace(argument, "").trim();
  if (!app) return undefined;
  if ("path" in entry) return { ...entry, app, rest, path: entry.path.replace(":app", app) };
  return !rest || (entry.action === "retry" && ONLY_SETTINGS.test(rest)) ? { ...entry, app, rest } : undefined;
}
