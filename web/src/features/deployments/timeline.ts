import type { Schemas } from "@/api/client";

type Span = Schemas["OperationSpan"];
type Operation = Pick<
  Schemas["Operation"],
  "id" | "kind" | "component" | "instance" | "provider_id" | "reason" | "after"
>;

/** A step, or an operation within the step above it. Times are milliseconds since the epoch. */
export interface TimelineRow {
  key: string;
  step?: string;
  operation?: Pick<Span, "id" | "kind" | "component" | "instance" | "provider_id">;
  state: Span["state"] | "waiting" | "skipped";
  start?: number;
  /** Undefined until it ends. */
  end?: number;
  reason: string;
  /** Keys of the rows that it depends on. */
  after: string[];
}

/** Merge what a deployment has done with the operations of its plan that have not started. */
export function buildTimeline(
  progress: Pick<Schemas["DeploymentProgress"], "timeline" | "status" | "failure">,
  planned: readonly Operation[],
): TimelineRow[] {
  const { steps, operations, attempt } = progress.timeline;
  const details = new Map(planned.map((operation) => [toKey(attempt, false, operation.id), operation]));
  const describe = (key: string) => ({
    key,
    reason: details.get(key)?.reason ?? "",
    after: (details.get(key)?.after ?? []).map((id) => toKey(attempt, false, id)),
  });
  const started = new Set(operations.map((span) => toKey(span.attempt, span.rollback, span.id)));
  const abandoned = progress.status !== "running" || operations.some((span) => span.rollback) || !!progress.failure;
  const unstarted = [...details]
    .filter(([key]) => !started.has(key))
    .map(
      ([key, operation]): TimelineRow => ({ ...describe(key), operation, state: abandoned ? "skipped" : "waiting" }),
    );

  let executions = 0;
  const lastOwnStep = steps.findLastIndex(({ step }) => step !== "rolling back");
  return steps.flatMap((span, index) => {
    const rollback = span.step === "rolling back";
    // The step after each "planning" executes that plan.
    const executes = !rollback && steps[index - 1]?.step === "planning" && ++executions;
    const rows = operations
      .filter((each) => (each.rollback ? rollback : each.attempt === executes))
      .map((each) => ({
        ...describe(toKey(each.attempt, each.rollback, each.id)),
        ...parseTimes(each),
        operation: each,
        state: each.state,
      }))
      .sort((a, b) => a.start - b.start);
    let state: TimelineRow["state"] = span.finished_at ? "succeeded" : "running";
    if (span.finished_at && index === lastOwnStep && abandoned && progress.status !== "succeeded") {
      state = progress.failure ? "failed" : "cancelled";
    } else if (span.finished_at && rows.some((row) => row.state === "failed")) state = "failed";
    const step = { key: `step.${index}`, step: span.step, state, ...parseTimes(span), reason: "", after: [] };
    return [step, ...rows, ...(executes === attempt ? unstarted : [])];
  });
}

/** Return the dependency that ended last, which is the one that a row had to wait for. */
export function findBlocker(row: TimelineRow, rows: ReadonlyMap<string, TimelineRow>): TimelineRow | undefined {
  const ended = row.after.flatMap((key) => rows.get(key) ?? []).filter((each) => each.end !== undefined);
  return ended.sort((a, b) => (a.end ?? 0) - (b.end ?? 0)).at(-1);
}

const TICK_STEPS_S = [0.05, 0.1, 0.25, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];

/** Return at most five round offsets in seconds, starting with 0, for an axis of this length. */
export function chooseTicks(seconds: number): number[] {
  const step = TICK_STEPS_S.find((each) => each * 5 >= seconds) ?? Math.ceil(seconds / 5 / 3600) * 3600;
  // A label close to the end would not fit.
  return [0, 1, 2, 3, 4].map((count) => count * step).filter((tick) => tick <= seconds * 0.88);
}

function toKey(attempt: number, rollback: boolean, id: string): string {
  return `${rollback ? "rollback" : attempt}.${id}`;
}

function parseTimes({ started_at, finished_at }: Schemas["StepSpan"] | Span) {
  return { start: Date.parse(started_at), end: finished_at ? Date.parse(finished_at) : undefined };
}
