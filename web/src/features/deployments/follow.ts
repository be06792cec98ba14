import { useCallback } from "react";
import { useNavigate } from "react-router";
import type { Schemas } from "@/api/client";

/** The run of a change, as in a 202 response or a deployment. */
export type ChangeRun = Pick<Schemas["RunAccepted"], "workflow_id" | "run_id">;

/** Return the route of a deployment's page, given its ID such as `shop.4`. */
export function getDeploymentPath(id: string): string {
  return `/apps/${encodeURIComponent(id.split(".")[0] ?? "")}/deployments/${encodeURIComponent(id)}`;
}

/** Return the route that follows a started change. It also shows one that fails before it has a deployment. */
export function getRunPath(run: ChangeRun): string {
  return `/apps/${encodeURIComponent(run.workflow_id.split(".")[1] ?? "")}/deployments/${encodeURIComponent(run.run_id)}`;
}

/** Return a function that opens the page of a started change: `useMutation({ onSuccess: useFollowRun() })`. */
export function useFollowRun(): (run: ChangeRun) => void {
  const navigate = useNavigate();
  return useCallback((run) => void navigate(getRunPath(run)), [navigate]);
}
