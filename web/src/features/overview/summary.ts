import type { Schemas } from "@/api/client";
import { describeFailure } from "@/i18n/errors";

type Provider = Schemas["ProviderState"];
type Resource = Schemas["ManagedResourceView"];
type Peer = Schemas["Peer"];

export type ResourceName = keyof Schemas["Resources"];

/** Something that needs an operator. `reason` is the node's explanation, if it has one. */
export interface Issue {
  kind: "app" | "resource" | "provider" | "peer";
  name: string;
  status: Schemas["AppView"]["status"] | Provider["status"] | Peer["status"] | Resource["status"];
  reason: string;
  to: string;
}

/** Return the active providers whose capacities add up: one of each machine, preferably its container engine. */
function selectDistinctMachines(providers: readonly Provider[]): Provider[] {
  const machines = new Map<string | Provider, Provider>();
  for (const provider of providers.filter(({ status }) => status === "active")) {
    const { machine, node_id, capabilities } = provider.info;
    const key = machine ? `${node_id}/${machine}` : provider;
    if (!machines.has(key) || capabilities.workloads.includes("container")) machines.set(key, provider);
  }
  return [...machines.values()];
}

/** Sum one resource over the active providers, each machine once, in the API's units. */
export function sumCapacity(providers: readonly Provider[], resource: ResourceName) {
  const sum = { total: 0, used: 0, reserved: 0 };
  for (const { capacity, reserved } of selectDistinctMachines(providers)) {
    sum.total += capacity.total[resource];
    // The total excludes the system reserve, which a busy machine uses too.
    sum.used += Math.min(capacity.used[resource], capacity.total[resource]);
    sum.reserved += reserved[resource];
  }
  return sum;
}

/** Count this node and the members that are expected to run, and those of them that are alive. */
export function countNodes(peers: readonly Peer[]) {
  const members = peers.filter((peer) => peer.verified && peer.status !== "left" && peer.status !== "revoked");
  return { total: members.length + 1, alive: members.filter((peer) => peer.status === "alive").length + 1 };
}

/** List the failing members, providers, resources and applications. Causes come before their likely effects. */
export function listIssues(
  peers: readonly Peer[],
  providers: readonly Provider[],
  resources: readonly Pick<Resource, "id" | "status" | "message">[],
  apps: readonly Schemas["AppView"][],
): Issue[] {
  return [
    ...peers
      .filter((peer) => peer.verified && (peer.status === "suspect" || peer.status === "dead" || peer.problem))
      .map(
        ({ info, status, problem }): Issue => ({
          kind: "peer",
          name: info.name,
          status,
          reason: problem,
          to: "/network",
        }),
      ),
    ...providers
      .filter((provider) => provider.status === "unreachable")
      .map(
        ({ info, status, health }): Issue => ({
          kind: "provider",
          name: info.name,
          status,
          reason: health.problem,
          to: `/providers?provider=${info.id}`,
        }),
      ),
    ...resources
      .filter(({ status }) => status === "failed" || status === "unhealthy")
      .map(
        ({ id, status, message }): Issue => ({
          kind: "resource",
          name: id,
          status,
          reason: message,
          to: `/resources/${id}`,
        }),
      ),
    ...apps
      .filter((app) => app.status === "failed" || app.status === "degraded")
      .map(
        ({ name, status, deployment }): Issue => ({
          kind: "app",
          name,
          status,
          reason: describeFailure(deployment?.failure),
          to: `/apps/${name}`,
        }),
      ),
  ];
}

/** Count the components of a running deployment, and those that need no more work. */
export function measureProgress(deployment: Schemas["Deployment"]) {
  const components = deployment.progress?.components ?? [];
  const done = components.filter(({ phase }) => ["healthy", "completed", "kept", "removed"].includes(phase));
  return { done: done.length, total: components.length };
}
