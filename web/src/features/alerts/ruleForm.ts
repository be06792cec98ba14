import { option } from "@/features/tasks/commands";
import type { CliArgument } from "@/lib/cli";
import type { Rule } from "./queries";

type Condition = Rule["condition"];
type Metric = Extract<Condition, { type: "threshold" }>["metric"];
type UsageMetric = Extract<Condition, { type: "anomaly" }>["metric"];

/** The metrics that have a history, which anomaly detection needs. */
export const USAGE_METRICS: readonly UsageMetric[] = [
  "p95_s",
  "mean_s",
  "error_share",
  "requests_per_s",
  "cpu_millis",
  "memory_bytes",
  "gpu_millis",
  "gpu_memory_bytes",
  "storage_bytes",
  "received_bytes_per_s",
  "sent_bytes_per_s",
];
/** The metrics that a project's rule can refer to. */
export const PROJECT_METRICS: readonly Metric[] = [
  ...USAGE_METRICS,
  "memory_percent",
  "storage_percent",
  "down_replicas",
  "writes_refused",
  "missing_members",
  "replication_lag_bytes",
  "certificate_days_left",
  "receiver_failures",
];
/** The metrics that only a rule for all projects can refer to. */
export const NODE_METRICS: readonly Metric[] = [
  "disk_percent",
  "host_cpu_percent",
  "host_memory_percent",
  "peer_down",
  "provider_down",
  "controller_failing",
  "process_down",
];

/** The fields of all types of condition, as they are typed. */
export interface ConditionForm {
  type: Condition["type"];
  metric: Metric;
  direction: "above" | "below" | "both";
  value: string;
  deviations: string;
  duration: string;
  keepFiring: string;
  events: string;
  resolvedBy: string;
  expires: string;
}

const EMPTY: ConditionForm = {
  type: "threshold",
  metric: "p95_s",
  direction: "above",
  value: "",
  deviations: "4",
  duration: "300",
  keepFiring: "60",
  events: "",
  resolvedBy: "",
  expires: "",
};

/** Return the form that shows a condition, or an empty one. */
export function buildForm(condition: Condition | undefined): ConditionForm {
  if (!condition) return EMPTY;
  if (condition.type === "event") {
    const patterns = { events: condition.events.join(" "), resolvedBy: condition.resolved_by.join(" ") };
    return { ...EMPTY, ...patterns, type: "event", expires: String(condition.expires_after_s ?? "") };
  }
  const { type, metric } = condition;
  const form = { ...EMPTY, type, metric, duration: `${condition.for_s}`, keepFiring: `${condition.keep_firing_s}` };
  if (type === "anomaly") return { ...form, direction: condition.direction, deviations: `${condition.deviations}` };
  const { above, below } = condition;
  return { ...form, direction: above === null ? "below" : "above", value: `${above ?? below}` };
}

/** Return the condition that a form describes. */
export function buildCondition(form: ConditionForm): Condition {
  const { type, metric, direction } = form;
  if (type === "event") {
    const expires_after_s = form.expires ? Number(form.expires) : null;
    return { type, events: splitWords(form.events), resolved_by: splitWords(form.resolvedBy), expires_after_s };
  }
  const times = { for_s: Number(form.duration), keep_firing_s: Number(form.keepFiring) };
  if (type === "anomaly") {
    return { type, metric: metric as UsageMetric, direction, deviations: Number(form.deviations), ...times };
  }
  const value = Number(form.value);
  const limits = direction === "below" ? { above: null, below: value } : { above: value, below: null };
  return { type, metric, ...limits, ...times };
}

/** Return the options of `iarnet alerts rules set` for a form. */
export function formatOptions(form: ConditionForm): CliArgument[] {
  if (form.type === "event") {
    return [
      ...splitWords(form.events).flatMap((kind) => ["--event", kind]),
      ...splitWords(form.resolvedBy).flatMap((kind) => ["--resolved-by", kind]),
      ...option("--ttl", form.expires || null),
    ];
  }
  const test =
    form.type === "anomaly"
      ? ["--anomaly", form.direction, "--deviations", form.deviations]
      : [`--${form.direction}`, form.value || "VALUE"];
  return ["--metric", form.metric, ...test, "--for", form.duration, "--keep-firing", form.keepFiring];
}

function splitWords(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
