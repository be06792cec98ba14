import { useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import { Alert, ConfirmDialog } from "@/components";
import { useT } from "./locales";
import type { Rollout } from "./queries";

export type Decision = "promote" | "finish" | "abort";

interface DecisionDialogProps {
  rollout: Rollout;
  decision: Decision;
  onClose: () => void;
}

/** Confirm the promotion, the end or the rollback of a rollout. */
export function DecisionDialog({ rollout, decision, onClose }: DecisionDialogProps) {
  const t = useT();
  const client = useQueryClient();
  const { app, id, revision, stable_revision: stable } = rollout;
  const force = decision === "promote" && rollout.status === "progressing";
  const params = { path: { app, rollout_id: id } };
  const decide = async () => {
    await (decision === "abort"
      ? unwrap(api.POST("/api/v1/rollouts/{app}/{rollout_id}/abort", { params }))
      : unwrap(api.POST("/api/v1/rollouts/{app}/{rollout_id}/promote", { params, body: { force } })));
    await client.invalidateQueries({ queryKey: ["apps", "rollouts"] });
  };
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t(`${decision}.title`, { app, revision, stable })}
      description={t(`${decision}.effect`, { revision, stable })}
      confirmLabel={t(`${decision}.label`)}
      destructive={decision === "abort"}
      cli={[
        "deployments",
        "rollouts",
        decision === "abort" ? "abort" : "promote",
        "-a",
        app,
        id,
        ...(force ? ["--force"] : []),
      ]}
      onConfirm={decide}
    >
      {force && <Alert tone="warning" title={t("promote.unproven")} />}
    </ConfirmDialog>
  );
}
