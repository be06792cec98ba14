import { useMutation, useQuery } from "@tanstack/react-query";
import { Ban, Ellipsis, History, RotateCw, SlidersHorizontal } from "lucide-react";
import { useState } from "react";
import { Can, useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Alert,
  Button,
  CodeBlock,
  ConfirmDialog,
  CopyCliCommand,
  CopyCliMenuItem,
  Dialog,
  DropdownMenu,
  LoadingState,
  QueryState,
  TemporalLink,
  toast,
} from "@/components";
import { type ChangeRun, useFollowRun } from "./follow";
import { useT } from "./locales";
import type { Deployment, Progress } from "./queries";
import { RetryDialog } from "./RetryDialog";

interface DeploymentActionsProps {
  deployment: Deployment;
  progress: Progress;
  retryable: boolean;
}

/** Show the actions that fit a deployment's status. */
export function DeploymentActions({ deployment, progress, retryable: isRetryable }: DeploymentActionsProps) {
  const can = useCan();
  const t = useT();
  const [dialog, setDialog] = useState<"retry" | "cancel" | "replay">();
  const close = () => setDialog(undefined);
  const { app } = deployment;
  const params = { path: { app } };
  const retry = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/apps/{app}/retry", { params, body: {} })),
    onSuccess: useFollowRun(),
    onError: toast.error,
  });
  const cancel = useMutation({ mutationFn: () => api.POST("/api/v1/apps/{app}/cancel", { params }) });
  const running = progress.status === "running";
  const retryable = isRetryable && can("app.deploy");
  const cancellable = can("app.operate") && running && progress.step !== "rolling back";
  const replayCommand = ["deployments", "replay", app, "--run-id", deployment.run_id];
  return (
    <div className="flex flex-wrap items-center gap-2">
      {retryable && (
        <>
          <Button variant="primary" onClick={() => setDialog("retry")}>
            <SlidersHorizontal />
            {t("actions.retryWithChanges")}
          </Button>
          <Button loading={retry.isPending} onClick={() => retry.mutate()}>
            <RotateCw />
            {t("actions.retry")}
          </Button>
        </>
      )}
      {cancellable && (
        <Button loading={cancel.isSuccess} onClick={() => setDialog("cancel")}>
          <Ban />
          {t("actions.cancel")}
        </Button>
      )}
      <Can action="run.replay">
        <Button onClick={() => setDialog("replay")}>
          <History />
          {t("actions.replay")}
        </Button>
      </Can>
      <TemporalLink run={deployment} />
      {(retryable || cancellable || can("run.replay")) && (
        <DropdownMenu
          trigger={
            <Button aria-label={t("actions.commands")} className="w-8 px-0">
              <Ellipsis />
            </Button>
          }
        >
          {retryable && <CopyCliMenuItem label={t("actions.copyRetry")} args={["retry", app]} />}
          {cancellable && <CopyCliMenuItem label={t("actions.copyCancel")} args={["deployments", "cancel", app]} />}
          <Can action="run.replay">
            <CopyCliMenuItem label={t("actions.copyReplay")} args={replayCommand} />
          </Can>
        </DropdownMenu>
      )}
      {dialog === "retry" && <RetryDialog progress={progress} onClose={close} />}
      {/* It closes when the deployment ends, so that it can't cancel the next one. */}
      <ConfirmDialog
        open={dialog === "cancel" && running}
        onOpenChange={close}
        destructive
        title={t("cancel.title", { number: deployment.number })}
        description={t("cancel.description")}
        confirmLabel={t("cancel.confirm")}
        onConfirm={() => cancel.mutateAsync()}
        cli={["deployments", "cancel", app]}
      />
      <Dialog
        open={dialog === "replay"}
        onOpenChange={close}
        title={t("replay.title")}
        description={t("replay.description")}
        footer={<CopyCliCommand args={replayCommand} className="mr-auto -ml-2" />}
      >
        <ReplayResult run={deployment} />
      </Dialog>
    </div>
  );
}

function ReplayResult({ run: { workflow_id, run_id } }: { run: ChangeRun }) {
  const t = useT();
  const query = useQuery({
    queryKey: ["replay", run_id],
    queryFn: () => unwrap(api.POST("/api/v1/replay", { body: { workflow_id, run_id } })),
    gcTime: 0,
    refetchOnWindowFocus: false,
  });
  return (
    <QueryState query={query} loading={<LoadingState rows={1} className="p-0" />}>
      {({ same, difference }) => (
        <Alert tone={same ? "success" : "danger"} title={t(same ? "replay.same" : "replay.different")}>
          {!same && <CodeBlock text={difference} />}
        </Alert>
      )}
    </QueryState>
  );
}
