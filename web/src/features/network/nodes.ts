import type { Schemas } from "@/api/client";
import { formatNumber } from "@/lib/format";

/** This node or a peer, with what runs on it. All text about a peer was written by that peer. */
export interface NetworkNode {
  id: string;
  name: string;
  address: string;
  status: Schemas["Peer"]["status"];
  role: Schemas["MembershipStatus"]["role"];
  /** Undefined for this node. */
  peer?: Schemas["Peer"];
  /** The last round-trip time from this node in seconds, or null. */
  latency: number | null;
  providers: Schemas["ComputeResource"][];
  /** This node's applications that have running instances there. */
  apps: string[];
  /** The applications that other members run there, as `node/app`. Known only for this node. */
  guests: string[];
}

/** What the nodes are assembled from. The optional parts load separately, so that they never delay the list. */
export interface NetworkSources {
  membership: Pick<Schemas["MembershipStatus"], "node_id" | "name" | "address" | "role">;
  peers: readonly Schemas["Peer"][];
  links?: readonly Schemas["TopologyLink"][];
  providers?: readonly Schemas["ComputeResource"][];
  workloads?: readonly Schemas["Workload"][];
  leases?: readonly Schemas["PeerLeaseStatus"][];
}

/** Return whether a node is considered to be running. */
export function isLive({ status }: Pick<NetworkNode, "status">): boolean {
  return status === "alive" || status === "suspect";
}

/** Return this node, followed by its peers. */
export function buildNodes(sources: NetworkSources): NetworkNode[] {
  const { membership, peers, links = [], providers = [], workloads = [], leases = [] } = sources;
  const { node_id: id, name, address, role } = membership;
  const measured = new Map(links.map((link) => [link.target, link.rtt_s]));
  const describeWork = (owns: (provider: Schemas["ComputeResource"]) => boolean) => {
    const owned = providers.filter(owns);
    const running = workloads.filter((each) => each.running && owned.some(({ id }) => id === each.provider_id));
    return { providers: owned, apps: [...new Set(running.map((each) => each.app))].sort() };
  };
  const thisNode: NetworkNode = {
    ...{ id, name, address, role, status: "alive", latency: null },
    ...describeWork((each) => (each.node_id ? each.node_id === id : each.node === name)),
    guests: leases.filter((each) => each.state === "active").map((each) => `${each.origin_name}/${each.app}`),
  };
  // A running clone of this node is a peer with the same ID.
  const others = peers.filter((peer) => peer.info.id !== id);
  return [
    thisNode,
    ...others.map((peer): NetworkNode => {
      const { info, status, verified } = peer;
      return {
        ...{ id: info.id, name: info.name || info.id, address: info.address, status, peer, guests: [] },
        role: !verified ? "none" : info.mode === "Master" ? "admin" : "member",
        latency: isLive(peer) ? (measured.get(info.id) ?? peer.rtt_s) : null,
        ...describeWork((each) => verified && each.node_id === info.id),
      };
    }),
  ];
}

/** Return the median of the measured latencies in seconds, or null. */
export function getMedianLatency(nodes: readonly Pick<NetworkNode, "latency">[]): number | null {
  const sorted = nodes.flatMap(({ latency }) => latency ?? []).sort((a, b) => a - b);
  const lower = sorted[Math.floor((sorted.length - 1) / 2)];
  return lower === undefined ? null : (lower + (sorted[Math.floor(sorted.length / 2)] ?? lower)) / 2;
}

/** Format seconds as milliseconds, with a decimal for the short times of a local network. */
export function formatLatency(seconds: number | null): string {
  return seconds === null ? "—" : `${formatNumber(seconds * 1000, seconds < 0.01 ? 1 : 0)} ms`;
}

/** Format how many seconds a peer's clock is ahead. */
export function formatSkew(seconds: number | null | undefined): string {
  return typeof seconds === "number" ? `${seconds > 0 ? "+" : ""}${formatNumber(seconds, 0)} s` : "—";
}

/** Return CLI arguments for a peer's ID or an address, which must not be read as an option. */
export function toOperand(text: string): string[] {
  return text.startsWith("-") ? ["--", text] : [text];
}
