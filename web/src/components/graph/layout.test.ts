import { expect, test } from "vitest";
import { getFitZoom, layOutGraph, NODE_HEIGHT, NODE_WIDTH } from "./layout";

const NAMES = ["web", "api", "constructor"];
const EDGES = [
  { from: "web", to: "api" },
  { from: "api", to: "constructor" },
  { from: "web", to: "constructor" },
];

test.each([false, true])("places a component before its dependencies (vertical: %s)", (vertical) => {
  const { positions } = layOutGraph(NAMES, EDGES, vertical);
  const [web = 0, api = 0, last = 0] = NAMES.map((name) => positions.get(name)?.[vertical ? "y" : "x"]);
  expect(Math.min(api - web, last - api)).toBeGreaterThan(vertical ? NODE_HEIGHT : NODE_WIDTH);
});

test("routes an edge around the component that it skips", () => {
  const { positions, bends } = layOutGraph(NAMES, EDGES, false);
  const center = (positions.get("api")?.y ?? 0) + NODE_HEIGHT / 2;
  expect(bends.get("web->api")).toEqual([]);
  expect(bends.get("web->constructor")?.map(({ y }) => Math.abs(y - center) > NODE_HEIGHT / 2)).toEqual([true]);
});

test("aligns components whose edges cross", () => {
  const edges = ["api", "worker"].flatMap((from) => ["db", "cache"].map((to) => ({ from, to })));
  const { positions } = layOutGraph(["api", "worker", "db", "cache"], edges, false);
  expect(new Set([...positions.values()].map(({ y }) => y)).size).toBe(2);
});

test("shrinks a graph to fit, but never enlarges it", () => {
  expect(getFitZoom(layOutGraph([], [], false), { width: 900, height: 400 })).toBe(1);
  expect(getFitZoom({ width: 1000, height: 100 }, { width: 532, height: 400 })).toBe(0.5);
});
