import type { Schemas } from "@/api/client";
import { formatBytes, formatCores, formatNumber } from "@/lib/format";

export type Quota = Schemas["Quota"];
export type QuotaKind = Schemas["QuotaStatus"]["exceeded"][number];

/** The text of the form's fields. An empty limit is no limit. */
export type QuotaForm = Record<keyof Quota, string>;

/** How many of the API's units make one unit of the form, and how `iarnet admin quotas set` takes the limit. */
const UNITS: Record<QuotaKind, { scale: number; flag: string; suffix?: string }> = {
  cpu_millis: { scale: 1000, flag: "--cpu" },
  memory_bytes: { scale: 2 ** 30, flag: "--memory", suffix: "Gi" },
  gpu_millis: { scale: 1000, flag: "--gpus" },
  storage_bytes: { scale: 2 ** 30, flag: "--storage", suffix: "Gi" },
  bandwidth_bps: { scale: 1e6, flag: "--bandwidth", suffix: "Mbit" },
  workloads: { scale: 1, flag: "--workloads" },
  monthly_spend: { scale: 1, flag: "--monthly-spend" },
};

export const QUOTA_KINDS = Object.keys(UNITS) as QuotaKind[];

/** The limits on calls of models. They refuse requests, and have no use to show. */
export const MODEL_RATES = ["requests_per_minute", "tokens_per_minute"] as const;

/** Format an amount that is given in the API's unit. */
export function formatQuotaAmount(kind: QuotaKind, amount: number): string {
  if (kind === "cpu_millis") return formatCores(amount / 1000);
  if (kind.endsWith("bytes")) return formatBytes(amount);
  return `${formatNumber(amount / UNITS[kind].scale, 2)}${kind === "bandwidth_bps" ? " Mbit/s" : ""}`;
}

/** Fill the form. Nothing is rounded, so that saving it does not change the limits that were left alone. */
export function fillQuotaForm(quota: Quota): QuotaForm {
  const limits = QUOTA_KINDS.map((kind) => [kind, quota[kind] === null ? "" : String(quota[kind] / UNITS[kind].scale)]);
  return {
    ...Object.fromEntries(limits),
    ...Object.fromEntries(MODEL_RATES.map((rate) => [rate, String(quota[rate] ?? "")])),
    max_priority: String(quota.max_priority),
    grace_period_s: String(quota.grace_period_s),
  };
}

/** Convert a valid form to the API's units. */
export function buildQuota(form: QuotaForm): Quota {
  const limits = QUOTA_KINDS.map((kind) => {
    const amount = Number(form[kind]) * UNITS[kind].scale;
    return [kind, form[kind] === "" ? null : kind === "monthly_spend" ? amount : Math.round(amount)];
  });
  return {
    ...Object.fromEntries(limits),
    ...Object.fromEntries(MODEL_RATES.map((rate) => [rate, form[rate] === "" ? null : Number(form[rate])])),
    max_priority: Number(form.max_priority),
    grace_period_s: Number(form.grace_period_s),
  };
}

/** Return the arguments of the command that sets a project's quota to the form. */
export function buildQuotaCommand(project: string, form: QuotaForm): string[] {
  const limits = QUOTA_KINDS.flatMap((kind) => {
    const { flag, suffix = "" } = UNITS[kind];
    return [flag, form[kind] === "" ? "none" : `${form[kind]}${suffix}`];
  });
  return [
    "admin",
    "quotas",
    "set",
    project,
    ...limits,
    ...MODEL_RATES.flatMap((rate) => [`--${rate.replaceAll("_", "-")}`, form[rate] || "none"]),
    "--max-priority",
    form.max_priority,
    "--grace-period",
    `${form.grace_period_s}s`,
  ];
}
