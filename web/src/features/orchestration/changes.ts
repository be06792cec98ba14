import type { Schemas } from "@/api/client";
import type { GraphEdge } from "@/components/graph";

export type Draft = Schemas["Draft"];
export type Component = Draft["components"][number];

/** Overrides by key, such as `web.replicas`. An empty value removes an override. */
export type Changes = Readonly<Record<string, string>>;

/** Validate and record changes. It rejects with the reason if the node refuses them. */
export type ApplyChanges = (patch: Changes) => Promise<unknown>;

type Overrides = Pick<Draft["overrides"], "values" | "secrets">;

/** Return whether the text is a valid name of a component or an application. */
export function isValidName(name: string): boolean {
  return /^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/.test(name);
}

/** Return `name`, with a number appended if it is taken. */
export function findFreeName(name: string, taken: readonly string[]): string {
  let free = name;
  for (let number = 2; taken.includes(free); number++) free = `${name}-${number}`;
  return free;
}

/** Return the changes without those that leave the stored overrides as they are. */
export function dropUnchanged(changes: Changes, stored: Overrides): Changes {
  const entries = Object.entries(changes);
  return Object.fromEntries(
    entries.filter(([key, value]) => key in stored.secrets || value !== (stored.values[key] ?? "")),
  );
}

/** Return the cycle that a new edge would close, from its source back to its source, or `undefined`. */
export function findCycle(edges: readonly GraphEdge[], edge: GraphEdge): string[] | undefined {
  const paths = new Map([[edge.to, [edge.from, edge.to]]]);
  // A map also iterates over the entries that are added meanwhile.
  for (const [name, path] of paths) {
    if (name === edge.from) return path;
    for (const { from, to } of edges) if (from === name && !paths.has(to)) paths.set(to, [...path, to]);
  }
  return undefined;
}

/** Return the changes that make `from` depend on `to`. What the analysis has detected needs no override. */
export function connect(detected: Draft["detected_edges"], { from, to }: GraphEdge, condition: string): Changes {
  const isDetected = detected.some((edge) => edge.from === from && edge.to === to && edge.condition === condition);
  return { [`${from}.needs.${to}`]: isDetected ? "" : condition };
}

/** Return the changes that remove a dependency. */
export function disconnect(detected: readonly GraphEdge[], { from, to }: GraphEdge): Changes {
  return { [`${from}.needs.${to}`]: detected.some((edge) => edge.from === from && edge.to === to) ? "none" : "" };
}

/** Return the changes that remove a component. An added one leaves no override behind. */
export function removeComponent(overrides: Overrides, name: string): Changes {
  if (!(`${name}.add` in overrides.values)) return { [`${name}.remove`]: "true" };
  const keys = Object.keys({ ...overrides.values, ...overrides.secrets });
  const related = keys.filter((key) => key.startsWith(`${name}.`) || key.endsWith(`.needs.${name}`));
  return Object.fromEntries(related.map((key) => [key, ""]));
}

/** Return the `--set` options of the changes. */
export function toSetOptions(changes: Changes): string[] {
  return Object.entries(changes).flatMap(([key, value]) => ["--set", `${key}=${value}`]);
}

/** The run that deploys pending changes, and the run of the deployment before it. */
export interface Submission {
  run: string;
  previous?: string;
}

/** Return whether submitted changes are no longer pending: their deployment succeeded, or a later one has begun. */
export function isSettled({ run, previous }: Submission, latest: { run_id: string; status: string } | null): boolean {
  return latest?.run_id === run ? latest.status === "succeeded" : !!latest && latest.run_id !== previous;
}
