import type { Schemas } from "@/api/client";
import type { CliArgument } from "@/lib/cli";

export type Route = Schemas["RouteView"];
export type RouteForm = ReturnType<typeof createForm>;
export type BackendForm = ReturnType<typeof createBackend>;

/** Return the fields of a route as text, or those of a new route for `component`. */
export function createForm(component: string, route?: Route) {
  return {
    id: route?.id ?? "",
    component: route?.component ?? component,
    port: String(route?.port || ""),
    path: route?.path ?? "/",
    hosts: route?.hosts.join(", ") ?? "",
    headers: formatPairs(route?.headers).join("\n"),
    cookies: formatPairs(route?.cookies).join("\n"),
    to: route?.to.map(createBackend) ?? [createBackend({ component })],
    mirror: route?.mirror ?? "",
    timeout: String(route?.timeout_s ?? ""),
    retries: String(route?.retries ?? ""),
  };
}

/** Return the fields of a backend as text. */
export function createBackend({ component = "", port, revision, weight = 100 }: Partial<Route["to"][number]>) {
  return { component, port: String(port || ""), revision: String(revision ?? ""), weight: String(weight) };
}

/** Return the request that adds or replaces a route, without its ID. */
export function buildBody(app: string, form: RouteForm) {
  return {
    app,
    component: form.component,
    port: Number(form.port),
    path: form.path,
    hosts: form.hosts
      .toLowerCase()
      .split(/[\s,]+/)
      .filter(Boolean),
    headers: parsePairs(form.headers) ?? {},
    cookies: parsePairs(form.cookies) ?? {},
    to: form.to.map(({ component, port, revision, weight }) => ({
      component,
      port: Number(port),
      revision: revision ? Number(revision) : null,
      weight: Number(weight),
    })),
    mirror: form.mirror || null,
    timeout_s: form.timeout ? Number(form.timeout) : null,
    retries: form.retries ? Number(form.retries) : null,
  };
}

/** Return the arguments of the equivalent command. */
export function buildCommand(app: string, form: RouteForm, replaces: boolean): CliArgument[] {
  const { hosts, headers, cookies, to } = buildBody(app, form);
  const option = (name: string, ...values: string[]) => values.flatMap((value) => (value ? [name, value] : []));
  return [
    ...["domains", "routes", "create", form.component, "-a", app],
    ...(["id", "port", "path", "mirror", "timeout", "retries"] as const).flatMap((name) =>
      option(`--${name}`, form[name]),
    ),
    ...option("--host", ...hosts),
    ...option("--header", ...formatPairs(headers)),
    ...option("--cookie", ...formatPairs(cookies)),
    ...option("--to", ...to.map((backend) => `${formatBackend(backend)}=${backend.weight}`)),
    replaces && "--replace",
  ];
}

/** Format a backend as `COMPONENT[:PORT][@REVISION]`. */
export function formatBackend({ component, port, revision }: Route["to"][number]): string {
  return `${component}${port ? `:${port}` : ""}${revision ? `@r${revision}` : ""}`;
}

/** Format headers or cookies as `NAME=VALUE`. */
export function formatPairs(pairs: Record<string, string> = {}): string[] {
  return Object.entries(pairs).map((pair) => pair.join("="));
}

/** Parse lines of `NAME=VALUE`. Return null if a line is malformed or repeats a name. */
export function parsePairs(text: string): Record<string, string> | null {
  const pairs = new Map<string, string>();
  for (const line of text.split("\n").filter((each) => each.trim())) {
    const [, name, value = ""] = /^([^=\s]+)\s*=\s*(.*)$/.exec(line.trim()) ?? [];
    if (!name || pairs.has(name)) return null;
    pairs.set(name, value);
  }
  return Object.fromEntries(pairs);
}
