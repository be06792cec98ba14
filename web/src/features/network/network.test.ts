import { expect, test } from "vitest";
import type { Schemas } from "@/api/client";
import { CARD, MAX_MAP_NODES, placeCards } from "./layout";
import { buildNodes, getMedianLatency } from "./nodes";

const membership = { node_id: "me", name: "here", address: "", role: "admin" } as const;

function createPeer(id: string, fields: Partial<Schemas["Peer"]> = {}): Schemas["Peer"] {
  const info = { id, name: id, mode: "Slave" };
  return { info, status: "alive", verified: true, rtt_s: 0.002, ...fields } as Schemas["Peer"];
}

test("cards never overlap", () => {
  for (let count = 1; count <= MAX_MAP_NODES; count++) {
    for (const points of [placeCards(count, false), placeCards(count, true)]) {
      const overlapping = points.filter((a) =>
        points.some((b) => a !== b && Math.abs(a.x - b.x) < CARD.width && Math.abs(a.y - b.y) < CARD.height),
      );
      expect([points.length, overlapping]).toEqual([count, []]);
    }
  }
});

test("an application appears on the node that owns its provider", () => {
  const providers = [
    { id: "local-docker", node: "here", node_id: "" },
    { id: "far", node: "here", node_id: "b" },
  ] as Schemas["ComputeResource"][];
  const workloads = [
    { provider_id: "far", app: "shop", component: "web", instances: 1, running: 1 },
    { provider_id: "local-docker", app: "blog", component: "web", instances: 1, running: 1 },
    { provider_id: "local-docker", app: "idle", component: "web", instances: 1, running: 0 },
  ];
  const nodes = buildNodes({ membership, peers: [createPeer("b")], providers, workloads });
  expect(nodes.map((node) => node.apps)).toEqual([["blog"], ["shop"]]);
});

test("an unverified peer cannot claim a role, and a dead one has no latency", () => {
  const impostor = createPeer("a", { verified: false });
  impostor.info.mode = "Master";
  const nodes = buildNodes({ membership, peers: [impostor, createPeer("b", { status: "dead" })] });
  expect(nodes.map((node) => [node.role, node.latency])).toEqual([
    ["admin", null],
    ["none", 0.002],
    ["member", null],
  ]);
});

test("the median ignores unmeasured nodes", () => {
  expect(getMedianLatency([null, 4, 1, 2, 9].map((latency) => ({ latency })))).toBe(3);
  expect(getMedianLatency([{ latency: null }])).toBeNull();
});
