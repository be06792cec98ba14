import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useNavigate } from "react-router";
import { api, type Schemas, unwrap } from "@/api/client";
import { getRunPath } from "../deployments/follow";
import { type Changes, type Draft, toSetOptions } from "./changes";

/**
 * Plan a draft, and deploy exactly that commit with exactly those changes. Planning stores nothing.
 *
 * Once the deployment has started, `onStarted` is called and its page opens.
 */
export function usePlannedDeployment(draft: Draft, settings: Changes, onStarted?: (run: string) => void) {
  const navigate = useNavigate();
  const { app, commit } = draft.source;
  const params = { path: { app } };
  const body = { settings, commit, fetch: false };
  const plan = useQuery({
    // Each plan is a workflow run, so live updates do not repeat it.
    queryKey: ["plan", app, body, draft.overrides],
    queryFn: () => unwrap(api.POST("/api/v1/apps/{app}/plan", { params, body })) as Promise<Schemas["Plan"]>,
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  const [orphanVolumes, setOrphanVolumes] = useState(false);
  const needsConfirmation = !!plan.data?.notes.some((note) => note.includes("--orphan-volumes"));
  const deploy = useMutation({
    mutationFn: () =>
      unwrap(api.POST("/api/v1/apps/{app}/deploy", { params, body: { ...body, orphan_volumes: orphanVolumes } })),
    onSuccess: (run) => {
      onStarted?.(run.run_id);
      return navigate(getRunPath(run));
    },
  });
  return {
    plan,
    deploy,
    needsConfirmation,
    orphanVolumes,
    setOrphanVolumes,
    isReady: plan.isSuccess && (orphanVolumes || !needsConfirmation),
    cli: ["deploy", app, "--no-fetch", ...toSetOptions(settings), orphanVolumes && "--orphan-volumes"],
  };
}

export type PlannedDeployment = ReturnType<typeof usePlannedDeployment>;
