import { useEffect, useRef, useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { startAction } from "../app/actions";
import { followRun } from "../deployments/queries";
import { type BulkAction, forEachLimited, resolveAction } from "./bulk";

// A browser opens six connections to a host, and the page needs some of them.
const CONCURRENCY = 3;

export interface Outcome {
  status: "pending" | "in-progress" | "succeeded" | "failed" | "cancelled" | "skipped";
  error?: unknown;
}

/**
 * Return the outcome for each application, and a function that starts a bulk action and follows it to its end.
 *
 * All runs are started before any is followed, so unmounting ends only the reporting.
 */
export function useBulkRun(action: BulkAction, names: readonly string[]) {
  const [outcomes, setOutcomes] = useState<ReadonlyMap<string, Outcome>>();
  const following = useRef<AbortController>(null);
  useEffect(() => () => following.current?.abort(), []);

  async function run(deleteData: boolean) {
    following.current = new AbortController();
    const { signal } = following.current;
    const report = (name: string, outcome: Outcome) => setOutcomes((all) => new Map(all).set(name, outcome));
    const started: [string, Schemas["RunAccepted"]][] = [];
    setOutcomes(new Map(names.map((name) => [name, { status: "pending" }])));
    await forEachLimited(names, CONCURRENCY, async (app) => {
      try {
        const resolved = resolveAction(
          action,
          await unwrap(api.GET("/api/v1/apps/{app}", { params: { path: { app } } })),
        );
        if (resolved) started.push([app, await startAction(resolved, app, { deleteData })]);
        report(app, { status: resolved ? "in-progress" : "skipped" });
      } catch (error) {
        report(app, { status: "failed", error });
      }
    });
    await forEachLimited(started, CONCURRENCY, async ([app, accepted]) => {
      if (!signal.aborted)
        report(
          app,
          await waitForEnd(app, accepted.run_id, signal).catch((error: unknown) => ({ status: "failed", error })),
        );
    });
  }

  return { outcomes, run };
}

async function waitForEnd(app: string, runId: string, signal: AbortSignal): Promise<Outcome> {
  let outcome: Outcome = { status: "in-progress" };
  await followRun(app, runId, signal, ({ status, failure }) => {
    if (status === "succeeded" || status === "cancelled") outcome = { status };
    else if (status !== "running") outcome = { status: "failed", error: failure };
  });
  return outcome;
}
