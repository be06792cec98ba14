import { expect, test } from "vitest";
import { buildQuota, fillQuotaForm } from "./quotas";

const quota = {
  cpu_millis: 1001,
  memory_bytes: 100_000_001,
  gpu_millis: 0,
  storage_bytes: null,
  bandwidth_bps: 1_500_000,
  workloads: 20,
  monthly_spend: 12.34,
  requests_per_minute: null,
  tokens_per_minute: 6000,
  max_priority: -5,
  grace_period_s: 0.5,
};

test("an unchanged form keeps every limit", () => {
  expect(buildQuota(fillQuotaForm(quota))).toEqual(quota);
});

test("an empty field removes a limit, and zero does not", () => {
  const form = { ...fillQuotaForm(quota), cpu_millis: "", memory_bytes: "0", storage_bytes: "1.5" };
  expect(buildQuota(form)).toMatchObject({ cpu_millis: null, memory_bytes: 0, storage_bytes: 1.5 * 2 ** 30 });
});
