import { useState } from "react";
import { Link } from "react-router";
import { Badge, Button, CopyCliCommand, Dialog, Field, Input, Problem, StatusBadge } from "@/components";
import { DataChoice } from "../app/ActionDialog";
import { getCliArguments } from "../app/lifecycle";
import { useT as useAppT } from "../app/locales";
import type { App } from "../app/queries";
import { type BulkAction, resolveAction } from "./bulk";
import { useT } from "./locales";
import { type Outcome, useBulkRun } from "./useBulkRun";

interface BulkDialogProps {
  action: BulkAction;
  apps: readonly App[];
  /** `started` is false if the user canceled. */
  onClose: (started: boolean) => void;
}

/** Confirm an action on several applications, then show the result for each. */
export function BulkDialog({ action, apps, onClose }: BulkDialogProps) {
  const t = useT();
  const appT = useAppT();
  const [deleteData, setDeleteData] = useState(false);
  const [typed, setTyped] = useState("");
  const { outcomes, run } = useBulkRun(
    action,
    apps.map(({ name }) => name),
  );
  const label = action === "run" ? t("run") : appT(`action.${action}.label`);
  const commands = apps.flatMap((app) => {
    const resolved = resolveAction(action, app);
    return resolved ? [getCliArguments(resolved, app.name, { deleteData })] : [];
  });
  const count = (...statuses: Outcome["status"][]) =>
    [...(outcomes?.values() ?? [])].filter(({ status }) => statuses.includes(status)).length;
  const close = () => onClose(!!outcomes);
  const footer = outcomes ? (
    <>
      <p role="status" className="mr-auto text-[13px] text-muted">
        {t("bulk.summary", {
          succeeded: count("succeeded"),
          failed: count("failed", "cancelled"),
          skipped: count("skipped"),
        })}
      </p>
      <Button onClick={close}>{t("bulk.close")}</Button>
    </>
  ) : (
    <>
      {commands.length > 0 && <CopyCliCommand commands={commands} className="mr-auto -ml-2" />}
      <Button onClick={close}>{t("bulk.cancel")}</Button>
      <Button
        type="submit"
        variant={action === "stop" || action === "delete" ? "danger" : "primary"}
        disabled={deleteData && typed !== "delete"}
      >
        {label}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={close}
      title={t("bulk.title", { action: label, count: apps.length })}
      description={action === "run" ? t("bulk.runEffect") : appT(`action.${action}.effect`)}
      footer={footer}
      onSubmit={() => outcomes || void run(deleteData)}
    >
      <ul
        tabIndex={0}
        aria-label={t("bulk.results")}
        className="max-h-[45dvh] divide-y overflow-y-auto rounded-lg border"
      >
        {apps.map((app) => (
          <Row key={app.name} app={app} outcome={outcomes?.get(app.name)} />
        ))}
      </ul>
      {action === "delete" && !outcomes && <DataChoice deleteData={deleteData} onChange={setDeleteData} />}
      {deleteData && !outcomes && (
        <Field label={t("bulk.confirmData")}>
          <Input value={typed} onChange={(event) => setTyped(event.target.value)} />
        </Field>
      )}
    </Dialog>
  );
}

function Row({ app, outcome }: { app: App; outcome: Outcome | undefined }) {
  const t = useT();
  return (
    <li className="flex flex-col gap-2 px-3 py-2">
      <div className="flex items-center justify-between gap-3">
        {outcome?.error ? (
          <Link to={`/apps/${app.name}`} className="link truncate font-medium">
            {app.name}
          </Link>
        ) : (
          <span className="truncate font-medium">{app.name}</span>
        )}
        {outcome?.status === "skipped" ? (
          <Badge title={t("bulk.skippedHint")}>{t("bulk.skipped")}</Badge>
        ) : (
          <StatusBadge status={outcome?.status ?? app.status} />
        )}
      </div>
      {!!outcome?.error && <Problem error={outcome.error} />}
    </li>
  );
}
