import { expect, test } from "vitest";
import type { Schemas } from "@/api/client";
import { selectLines, sumKnown } from "./selection";

const series = (name: string, replica: number | null, values: Partial<Schemas["UsageSeries"]>) =>
  ({ name, replica, ...values }) as Schemas["UsageSeries"];

test("a component keeps its color in a chart that others are missing from", () => {
  const all = [series("db", null, { cpu_millis: [1] }), series("web", null, { cpu_millis: [2], requests_per_s: [3] })];
  expect(selectLines(all, "requests_per_s", "")).toEqual([{ name: "web", color: 1, values: [3] }]);
});

test("a selected component is shown by replica", () => {
  const all = [series("db", 0, { cpu_millis: [1] }), series("web", null, {}), series("web", 1, { cpu_millis: [2] })];
  expect(selectLines(all, "cpu_millis", "web")).toEqual([{ name: "web-1", color: 1, values: [2] }]);
});

test("a sum of unknown values is unknown", () => {
  expect([sumKnown([null]), sumKnown([null, 0]), sumKnown([1, 2])]).toEqual([null, 0, 3]);
});
