import { useState } from "react";
import { useNavigate } from "react-router";
import { Checkbox, ConfirmDialog, toast } from "@/components";
import { ReplacedEditsWarning } from "../code/ReplacedEditsWarning";
import { getRunPath } from "../deployments/follow";
import { startAction } from "./actions";
import { type Action, getCliArguments } from "./lifecycle";
import { useT } from "./locales";
import { refreshApp } from "./queries";

interface ActionDialogProps {
  action: Action;
  app: string;
  /** Restart only this component. */
  component?: string;
  onClose: () => void;
}

/** Confirm an action on an application and start it. */
export function ActionDialog({ action, app, component, onClose }: ActionDialogProps) {
  const t = useT();
  const navigate = useNavigate();
  const [fetch, setFetch] = useState(true);
  const [deleteData, setDeleteData] = useState(false);
  const options = { component, fetch, deleteData };
  const name = component ?? app;
  async function confirm() {
    const run = await startAction(action, app, options);
    if (action === "deploy") await navigate(getRunPath(run));
    else toast.info(t(`action.${action}.started`, { name }));
    if (action === "delete") await navigate("/apps");
    refreshApp(app);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t(`action.${action}.title`, { name })}
      description={t(`action.${action}.effect`)}
      confirmLabel={t(`action.${action}.label`)}
      destructive={action === "stop" || action === "delete"}
      confirmText={deleteData ? app : undefined}
      cli={getCliArguments(action, app, options)}
      onConfirm={confirm}
    >
      {action === "deploy" && <Checkbox label={t("fetchLatest")} checked={fetch} onCheckedChange={setFetch} />}
      {action === "deploy" && <ReplacedEditsWarning app={app} fetch={fetch} />}
      {action === "delete" && <DataChoice deleteData={deleteData} onChange={setDeleteData} />}
    </ConfirmDialog>
  );
}

/** Let the user choose whether a deletion includes the volumes. */
export function DataChoice({ deleteData, onChange }: { deleteData: boolean; onChange: (value: boolean) => void }) {
  const t = useT();
  return (
    <div className="rounded-lg border p-3">
      <Checkbox label={t("deleteData")} checked={deleteData} onCheckedChange={onChange} />
      <p className={`mt-1 pl-6 text-xs ${deleteData ? "text-danger" : "text-muted"}`}>
        {t(deleteData ? "dataLost" : "dataKept")}
      </p>
    </div>
  );
}
