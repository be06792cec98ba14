import { useQueryClient } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import { waitForRun } from "@/api/runs";
import { ConfirmDialog, toast } from "@/components";
import { useT } from "./locales";

interface DiscardDialogProps {
  app: string;
  onClose: () => void;
  /** Leave the pages of the application before it disappears. */
  onStarted?: () => void;
}

/** Delete an application that was imported but never deployed. */
export function DiscardDialog({ app, onClose, onStarted }: DiscardDialogProps) {
  const t = useT();
  const client = useQueryClient();
  async function discard() {
    const run = await unwrap(api.POST("/api/v1/apps/{app}/discard", { params: { path: { app } } }));
    onStarted?.();
    waitForRun(run.workflow_id, run.run_id).then(() => {
      client.removeQueries({ queryKey: ["app", app] });
      toast.success(t("discarded", { name: app }));
      return client.invalidateQueries({ queryKey: ["apps"] });
    }, toast.error);
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("discardTitle", { name: app })}
      description={t("discardDescription")}
      confirmLabel={t("discard")}
      cli={["apps", "rm", app]}
      onConfirm={discard}
    />
  );
}
