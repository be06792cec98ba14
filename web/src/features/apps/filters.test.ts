import { expect, test } from "vitest";
import { countApps, listPages, parseFilter } from "./filters";

test("a filter counts all of its statuses", () => {
  const counts = { running: 18, stopped: 5, failed: 1, degraded: 2 };
  expect((["all", "error", "idle"] as const).map((filter) => countApps(counts, filter))).toEqual([26, 3, 0]);
});

test("an unknown filter selects all", () => {
  expect(["error", "constructor", ""].map(parseFilter)).toEqual(["error", "all", "all"]);
});

test("a range of items maps to the pages that hold it", () => {
  expect(listPages(0, 47, 48)).toEqual([0]);
  expect(listPages(47, 96, 48)).toEqual([0, 1, 2]);
});
