import { expect, test } from "vitest";
import { formatBytes } from "@/lib/format";
import { describeMembers, type ReplicationReport } from "./members";

const REPORT = {
  is_stale: false,
  members: [
    { name: "member-1", provider_id: "alpha", role: "primary", state: "running", lag_bytes: 0 },
    { name: "member-2", provider_id: "beta", role: "replica", state: "running", lag_bytes: 0, is_synchronous: true },
    { name: "member-3", provider_id: "gamma", role: "unknown", state: "unreachable", lag_bytes: null },
  ],
} as unknown as ReplicationReport;

test("only a replica whose lag is known shows one, even if it is zero", () => {
  expect(describeMembers(REPORT).map(({ provider, role, tone, lag }) => [provider, role, tone, lag])).toEqual([
    ["alpha", "primary", "success", ""],
    ["beta", "synchronous", "success", formatBytes(0)],
    ["gamma", "unknown", "danger", ""],
  ]);
});

test("an outdated report shows no member as healthy", () => {
  const tones = describeMembers({ ...REPORT, is_stale: true }).map(({ tone }) => tone);
  expect(tones).toEqual(["neutral", "neutral", "neutral"]);
});
