import { useEffect } from "react";
import { api } from "@/api/client";
import { ConfirmDialog, toast } from "@/components";
import { requestedStep } from "@/components/steps/commands";
import { useLoadedApp } from "@/components/steps/Hint";
import { useT } from "@/components/steps/locales";
import { ActionDialog } from "@/features/app/ActionDialog";
import { RetryDialog } from "@/features/deployments/RetryDialog";
import { useStore } from "@/lib/store";

const close = () => requestedStep.set(null);

/** Show the dialog of the next step that the user has selected in an error. Signing out closes it. */
export function StepDialog() {
  const t = useT();
  const step = useStore(requestedStep);
  const deployment = useLoadedApp(step?.app ?? "")?.deployment;
  useEffect(() => close, []);
  if (!step) return null;
  const { action, app, rest } = step;
  if (action === "retry") {
    const progress = { app, failure: deployment?.failure ?? null, components: deployment?.progress?.components ?? [] };
    return <RetryDialog key={rest} progress={progress} proposal={rest} onClose={close} />;
  }
  if (action !== "cancel") return <ActionDialog key={`${action} ${app}`} action={action} app={app} onClose={close} />;
  async function cancel() {
    await api.POST("/api/v1/apps/{app}/cancel", { params: { path: { app } } });
    toast.info(t("cancelling", { app }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={close}
      title={t("cancelTitle", { app })}
      description={t("cancelEffect")}
      confirmLabel={t("cancelConfirm")}
      cli={["deployments", "cancel", app]}
      onConfirm={cancel}
    />
  );
}
