import { expect, test } from "vitest";
import { findIsolatedPoints, formatValue, listTicks, summarizeValues } from "./series";

test("a gap is neither zero nor the latest value", () => {
  expect(summarizeValues([null, 3, 1, 2, null])).toEqual({ latest: 2, min: 1, max: 3 });
  expect(summarizeValues([null])).toBeNull();
  expect([formatValue(null, "bytes"), formatValue(0, "bytes")]).toEqual(["—", "0 B"]);
});

test("only values between gaps are isolated", () => {
  expect(findIsolatedPoints([0, null, 1, 2, null, 3])).toEqual([0, 5]);
});

test("ticks are round and cover the highest value", () => {
  expect(listTicks(730, "millicores")).toEqual([0, 200, 400, 600, 800]);
  expect(listTicks(0, "millicores")).toEqual([0, 2, 4, 6, 8, 10]);
  const labels = listTicks(90 * 2 ** 20, "bytes").map((tick) => formatValue(tick, "bytes"));
  expect(labels).toEqual(["0 B", "32 MiB", "64 MiB", "96 MiB"]);
});
