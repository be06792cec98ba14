import { describe, expect, test } from "vitest";
import type { Schemas } from "@/api/client";
import { buildRetryBody, buildRetryCommand, suggestSettings } from "./retry";
import { buildTimeline, chooseTicks, findBlocker } from "./timeline";

const at = (second: number | null) => (second === null ? null : new Date(second * 1000).toISOString());
const times = (start: number, end: number | null) => ({ started_at: at(start) as string, finished_at: at(end) });
const step = (name: string, start: number, end: number | null) => ({ step: name, ...times(start, end) });
const identify = (id: string) => ({ id, kind: "deploy" as const, component: id, instance: id, provider_id: "local" });
const plan = (id: string, ...after: string[]) => ({ ...identify(id), reason: "new", after });

function span(id: string, start: number, end: number | null, more: Partial<Schemas["OperationSpan"]> = {}) {
  const state = end === null ? ("running" as const) : ("succeeded" as const);
  return { ...identify(id), attempt: 1, rollback: false, state, ...times(start, end), ...more };
}

describe("buildTimeline", () => {
  const summarize = (rows: ReturnType<typeof buildTimeline>) =>
    rows.map((row) => `${row.step ?? row.key} ${row.state}`);

  test("adds the operations that still wait, and finds what each one waited for", () => {
    const steps = [step("planning", 0, 1), step("deploying", 1, null)];
    const operations = [span("db", 1, 5), span("cache", 1, 2), span("api", 5, null)];
    const rows = buildTimeline({ status: "running", failure: null, timeline: { steps, operations, attempt: 1 } }, [
      plan("db"),
      plan("cache"),
      plan("api", "db", "cache"),
      plan("web", "api"),
    ]);
    expect(summarize(rows).slice(-2)).toEqual(["1.api running", "1.web waiting"]);
    const byKey = new Map(rows.map((row) => [row.key, row]));
    expect(rows.slice(-2).map((row) => findBlocker(row, byKey)?.key)).toEqual(["1.db", undefined]);
  });

  test("keeps the operations of each plan and of the rollback apart", () => {
    const steps = ["planning", "deploying", "planning", "deploying", "rolling back"].map((name, n) =>
      step(name, n, n + 1),
    );
    const operations = [
      span("api", 1, 2, { state: "failed" }),
      span("api", 3, 4, { attempt: 2, state: "cancelled" }),
      span("api", 4, 5, { attempt: 2, rollback: true }),
    ];
    const progress = { status: "cancelled" as const, failure: null, timeline: { steps, operations, attempt: 2 } };
    expect(summarize(buildTimeline(progress, [plan("api"), plan("web", "api")]))).toEqual([
      "planning succeeded",
      "deploying failed",
      "1.api failed",
      "planning succeeded",
      "deploying cancelled",
      "2.api cancelled",
      "2.web skipped",
      "rolling back succeeded",
      "rollback.api succeeded",
    ]);
  });

  test("chooses round ticks", () => {
    expect([chooseTicks(0.001), chooseTicks(42)]).toEqual([[0], [0, 10, 20, 30]]);
  });
});

describe("retry", () => {
  test("proposes the settings of a hint", () => {
    const hint =
      "Run `iarnet retry a --set web.memory=512Mi --set api.env.KEY=VALUE`, `--set db.health.path=/…` or --set db.publish=auto.";
    expect(buildRetryBody({ rows: suggestSettings(hint), fetch: false, onFailure: "auto" }).settings).toEqual({
      "web.memory": "512Mi",
      "api.env.KEY": "",
      "db.health.path": "",
      "db.publish": "auto",
    });
  });

  test("keeps secrets out of the settings and the command", () => {
    const rows = [{ component: "web", field: "secret" as const, name: "KEY", value: "hunter2" }];
    const options = { rows, fetch: false, onFailure: "auto" as const };
    expect(buildRetryBody(options)).toMatchObject({ settings: {}, secret_env: { KEY: "hunter2" } });
    expect(buildRetryCommand("shop", options).join(" ")).toBe("retry shop --secret-env-file secrets.env --no-fetch");
  });
});
