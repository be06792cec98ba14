import { queryOptions, useQueryClient } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { CONNECTION_FAILED, toProblem } from "@/api/errors";
import { PROGRESS_FALLBACK_MS } from "@/api/queries";
import { streamEvents } from "@/api/sse";

export type Deployment = Schemas["Deployment"];
export type Progress = Schemas["DeploymentProgress"];
export type Plan = Pick<Schemas["Plan"], "placement"> & { operations: readonly Omit<Schemas["Operation"], "build">[] };

const RECONNECT_DELAY_MS = 1000;

/** A deployment with its progress. */
export function deploymentQuery(app: string, id: string) {
  return queryOptions({
    queryKey: ["app", app, "deployment", id],
    queryFn: () => unwrap(api.GET("/api/v1/deployments/{deployment_id}", { params: { path: { deployment_id: id } } })),
  });
}

/** The progress of a running deployment. It waits longer for a busy worker than the deployment's own route does. */
export function progressQuery({ app, workflow_id, run_id, status }: Deployment) {
  return queryOptions({
    queryKey: ["app", app, "progress", run_id],
    queryFn: () =>
      unwrap(api.GET("/api/v1/runs/{workflow_id}/{run_id}", { params: { path: { workflow_id, run_id } } })),
    enabled: status === "running",
    refetchInterval: PROGRESS_FALLBACK_MS,
  });
}

/** The plan of a deployment, once it has one. It changes only when the deployment plans again. */
export function planQuery({ id, run_id, revision }: Deployment, attempt: number) {
  return queryOptions({
    queryKey: ["deployment-plan", run_id, attempt],
    queryFn: () =>
      unwrap(api.GET("/api/v1/deployments/{deployment_id}/plan", { params: { path: { deployment_id: id } } })),
    enabled: attempt > 0 || revision > 0,
    staleTime: Number.POSITIVE_INFINITY,
  });
}

/** The latest deployments of an application, newest first. */
export function recentDeploymentsQuery(app: string) {
  return queryOptions({
    queryKey: ["app", app, "recent-deployments"],
    queryFn: () =>
      unwrap(api.GET("/api/v1/apps/{app}/deployments", { params: { path: { app }, query: { limit: 10 } } })),
  });
}

/** Follow the run of a change until it ends, also across a restart of the node. */
export function useRunProgress(app: string, runId: string): { progress?: Progress; error?: unknown } {
  const client = useQueryClient();
  const [state, setState] = useState<ReturnType<typeof useRunProgress>>({});
  useEffect(() => {
    const abort = new AbortController();
    followRun(app, runId, abort.signal, (progress) => setState({ progress })).then(
      () => client.invalidateQueries({ queryKey: ["app", app] }),
      (error: unknown) => setState({ error }),
    );
    return () => abort.abort();
  }, [app, runId, client]);
  return state;
}

/** Report a change's progress until it ends or `signal` aborts. A lost connection is opened again. */
export async function followRun(
  app: string,
  runId: string,
  signal: AbortSignal,
  onProgress: (progress: Progress) => void,
) {
  const path = `/api/v1/runs/change.${encodeURIComponent(app)}/${encodeURIComponent(runId)}/events`;
  while (!signal.aborted) {
    try {
      for await (const { data } of streamEvents<Progress | { progress: Progress }>(path, { signal })) {
        if ("progress" in data) return onProgress(data.progress);
        onProgress(data);
      }
    } catch (error) {
      const { code, status } = toProblem(error);
      if (code !== CONNECTION_FAILED && status < 500) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY_MS));
  }
}
