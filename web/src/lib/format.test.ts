import { expect, test } from "vitest";
import { formatBytes, formatCores, formatDuration, formatPercent, formatRelativeTime } from "./format";
import { isHttpUrl } from "./url";

test("formats bytes in binary units", () => {
  expect([0, 0.4, 1023, 1536, 300 * 2 ** 20, 2 ** 62].map(formatBytes)).toEqual([
    "0 B",
    "0 B",
    "1,023 B",
    "1.5 KiB",
    "300 MiB",
    "4,096 PiB",
  ]);
});

test("formats cores and percentages", () => {
  expect([formatCores(1, "en"), formatCores(0.004, "en"), formatCores(2.5, "zh")]).toEqual([
    "1 core",
    "0.004 cores",
    "2.5 核",
  ]);
  expect([0, 0.004, 0.456, 1].map(formatPercent)).toEqual(["0%", "0.4%", "46%", "100%"]);
});

test("formats durations with at most two units", () => {
  const formatted = [-1, 0.85, 0.9999, 4.24, 59.7, 185, 3605, 187_200].map((seconds) => formatDuration(seconds, "en"));
  expect(formatted).toEqual(["0ms", "850ms", "1s", "4.2s", "1m", "3m 5s", "1h", "2d 4h"]);
  expect(formatDuration(185, "zh")).toBe("3分 5秒");
});

test("formats past and future times, and tolerates clock skew", () => {
  const formatted = [3, -330, 7300, -200_000].map((seconds) => formatRelativeTime(seconds * 1000, 0, "en"));
  expect(formatted).toEqual(["just now", "5 minutes ago", "in 2 hours", "2 days ago"]);
  expect(formatRelativeTime(0, 330_000, "zh")).toBe("5分钟前");
});

test("only absolute HTTP(S) URLs become links", () => {
  const urls = [
    "https://shop.test",
    "javascript:alert(1)",
    " java\nscript:alert(1)",
    "data:text/html,a",
    "//shop.test",
  ];
  expect(urls.filter(isHttpUrl)).toEqual(["https://shop.test"]);
});
