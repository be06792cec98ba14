import type { Schemas } from "@/api/client";
import { formatBytes } from "@/lib/format";

export type ReplicationReport = Schemas["ReplicationReport"];

const TONES = {
  running: "success",
  starting: "info",
  cloning: "info",
  joining: "info",
  unreachable: "danger",
} as const;

/** Return a row for each member. An outdated report has no colors, because they would suggest a current state. */
export function describeMembers(report: ReplicationReport) {
  return report.members.map(({ name, provider_id, role, state, lag_bytes, is_synchronous }) => ({
    name,
    provider: provider_id,
    role: role === "replica" && is_synchronous ? ("synchronous" as const) : role,
    state,
    tone: report.is_stale ? ("neutral" as const) : TONES[state],
    lag: role === "primary" || lag_bytes === null ? "" : formatBytes(lag_bytes),
  }));
}
