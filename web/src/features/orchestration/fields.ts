import { quoteArgument } from "@/lib/cli";
import type { Component, Draft } from "./changes";

/** The editable fields by override name: how to read each, and the name of its fact in an analysis. */
export const FIELDS = {
  kind: { fact: "kind", read: (c) => c.kind },
  image: { fact: "image", read: (c) => c.image ?? "" },
  command: { fact: "start_command", read: (c) => c.start_command ?? c.command?.map(quoteArgument).join(" ") ?? "" },
  port: { fact: "ports", read: (c) => String(c.ports[0]?.port ?? "") },
  publish: { fact: "publish", read: readPublish },
  "health.path": { fact: "health", read: (c) => (c.health?.type === "http" ? c.health.path : "") },
  replicas: { fact: "replicas", read: (c) => String(c.replicas) },
  cpu: { fact: "resources", read: (c) => String(c.resources.cpu_millis / 1000) },
  memory: { fact: "resources", read: (c) => `${Math.ceil(c.resources.memory_bytes / 2 ** 20)}Mi` },
  "placement.provider": { fact: "placement", read: (c) => c.placement?.providers.join(",") ?? "" },
  "rollout.strategy": { fact: "rollout", read: (c) => c.rollout?.strategy ?? "rolling" },
} satisfies Record<string, { fact: string; read: (component: Component) => string }>;

export type FieldName = keyof typeof FIELDS;
export type Evidence = Draft["evidence"][number];

/** Return the evidence for a component and for its dependencies. */
export function listEvidence({ evidence }: Draft, name: string): Evidence[] {
  return evidence.filter(({ fact }) => fact === name || fact.startsWith(`${name}.`) || fact.startsWith(`${name}->`));
}

/** Return the evidence for the first of `facts` that has any. An override comes before the repository. */
export function findEvidence({ evidence }: Draft, facts: readonly string[]): Evidence | undefined {
  const found = facts.flatMap((name) => evidence.filter(({ fact }) => fact === name));
  return found.find(isOverride) ?? found[0];
}

/** Return whether a fact comes from an override, not from the repository. */
export function isOverride({ detector }: Evidence): boolean {
  return detector === "user" || detector === "startup";
}

/** Format the place of evidence as `file:line`. */
export function formatLocation({ file, line }: Evidence): string {
  return line ? `${file}:${line}` : file;
}

/** Return whether a variable's value is, or contains, a secret. */
export function isSecret({ secret, value }: Component["env"][number]): boolean {
  return !!secret || /__secret_[0-9a-f]{24}__/.test(value ?? "");
}

function readPublish({ ports: [port] }: Component): string {
  if (port?.publish !== "exact") return String(!!port && port.publish !== "no");
  return port.host_ip ? `${port.host_ip}:${port.host_port}` : String(port.host_port);
}
