import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import { ApiError } from "@/api/errors";
import { Alert, Checkbox, ConfirmDialog, Problem, useTrackRun } from "@/components";
import { useDataOwners } from "@/features/resources/queries";
import { DataOwnerField, NameField } from "@/features/resources/ResourceFields";
import { NameChoice } from "@/features/scheduling/MemberChoice";
import { option, repeat } from "@/features/tasks/commands";
import { isValidName } from "@/features/tasks/form";
import { formatDateTime } from "@/lib/format";
import { SafetyBackupField, TargetField } from "./BackupFields";
import { useT } from "./locales";
import { type Backup, schedulesQuery, selectBackup } from "./queries";

interface BackupDialogProps {
  backup: Backup;
  onClose: () => void;
}

/** Ask for a target, and without `app` for what to back up, and start the backup. */
export function BackUpDialog(props: { app?: string; onClose: () => void }) {
  const t = useT();
  const track = useTrackRun();
  const [app, setApp] = useState(props.app ?? "");
  const [chosen, setChosen] = useState<string>();
  const scheduled = useQuery(schedulesQuery).data?.find((each) => each.app === app)?.target;
  async function backUp() {
    const { run } = await unwrap(api.POST("/api/v1/backups", { body: { app, target: chosen } }));
    track({
      run,
      goal: `back up ${app}`,
      topics: ["backups", `name:${app}`],
      pending: t("create.pending", { name: app }),
      done: t("create.done", { name: app }),
      failed: t("create.failed", { name: app }),
    });
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={props.onClose}
      title={props.app ? t("create.title", { name: app }) : t("create.label")}
      description={t("create.effect")}
      confirmLabel={t("create.submit")}
      disabled={!app}
      cli={["backups", "create", app || "NAME", ...option("--target", chosen)]}
      onConfirm={backUp}
    >
      {!props.app && (
        <DataOwnerField
          action="backup.create"
          value={app}
          onChange={(name) => {
            setApp(name);
            setChosen(undefined);
          }}
        />
      )}
      <TargetField app={app} value={chosen ?? scheduled ?? "local"} onChange={setChosen} />
    </ConfirmDialog>
  );
}

/** Confirm that a backup is restored into a scratch instance. */
export function VerifyDialog({ backup, onClose }: BackupDialogProps) {
  const t = useT();
  const track = useTrackRun();
  const { id } = backup;
  async function verify() {
    const { run } = await unwrap(api.POST("/api/v1/backups/{backup_id}/verify", selectBackup(backup)));
    track({
      run,
      goal: `verify ${id}`,
      topics: ["backups", `name:${backup.app}`],
      pending: t("verify.pending", { id }),
      done: t("verify.done", { id }),
      failed: t("verify.failed", { id }),
    });
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("verify.title", { id })}
      description={t("verify.effect", { name: backup.app })}
      confirmLabel={t("verify.label")}
      cli={["backups", "verify", id]}
      onConfirm={verify}
    />
  );
}

/** Ask where a backup is restored. Replacing existing data needs its owner's name as a confirmation. */
export function RestoreDialog({ backup, onClose }: BackupDialogProps) {
  const can = useCan();
  const t = useT();
  const track = useTrackRun();
  const owners = useDataOwners();
  const all = [...new Set(backup.parts.map(({ component }) => component))];
  const [name, setName] = useState(backup.app);
  const [selected, setSelected] = useState(all);
  const [safety, setSafety] = useState("");
  const [allowsDamaged, setAllowsDamaged] = useState(false);
  // A deleted application may have left its volumes, which the node reports.
  const [nameWithData, setNameWithData] = useState<string>();
  const exists =
    name === nameWithData || !!owners.data?.some((each) => each.name === name && each.project === backup.project);
  const canCreate = backup.resource
    ? can("resource.create", backup.project)
    : !!backup.manifest && can("app.create", backup.project);
  const components = selected.length === all.length ? [] : selected;
  const safetyBackup = (exists && safety) || undefined;
  async function restore() {
    const body = { into: name, components, replace: exists, safety_backup: safetyBackup, allow_damaged: allowsDamaged };
    const { run } = await unwrap(
      api.POST("/api/v1/backups/{backup_id}/restore", { ...selectBackup(backup), body }),
    ).catch((error) => {
      if (error instanceof ApiError && error.code === "ConfirmationRequired") setNameWithData(name);
      throw error;
    });
    track({
      run,
      goal: `restore ${name}`,
      topics: ["backups", `name:${backup.app}`, `name:${name}`],
      pending: t("restore.pending", { name }),
      done: t("restore.done", { name }),
      failed: t("restore.failed", { name }),
    });
  }
  const isKnown = !!owners.data && isValidName(name);
  return (
    <ConfirmDialog
      open
      size="md"
      destructive={exists}
      onOpenChange={onClose}
      title={t("restore.title", { id: backup.id })}
      description={t("origin", { name: backup.app, time: formatDateTime(backup.created_at) })}
      confirmLabel={t("restore.label")}
      confirmText={exists ? name : undefined}
      disabled={!isKnown || (all.length > 0 && !selected.length) || !(exists || canCreate)}
      cli={[
        ...["backups", "restore", backup.id],
        ...option("--as", name === backup.app ? undefined : name),
        ...repeat("--component", components),
        ...option("--safety-backup", safetyBackup),
        allowsDamaged && "--allow-damaged",
      ]}
      onConfirm={restore}
    >
      <NameField
        label={t("restore.into")}
        hint={canCreate ? t("restore.intoHint") : undefined}
        value={name}
        onChange={setName}
      />
      {all.length > 1 && <NameChoice label={t("components")} names={all} selected={selected} onChange={setSelected} />}
      {exists && <SafetyBackupField app={name} value={safety} onChange={setSafety} />}
      {backup.status === "corrupt" && (
        <Checkbox label={t("restore.allowDamaged")} checked={allowsDamaged} onCheckedChange={setAllowsDamaged} />
      )}
      {owners.error && <Problem error={owners.error} />}
      {isKnown &&
        (exists ? (
          <Alert tone="warning" title={t("restore.replaces", { name })}>
            {t(safety === "none" ? "restore.discards" : "restore.steps")} {t("restore.starts", { name })}
          </Alert>
        ) : (
          <Alert title={t(canCreate ? "restore.creates" : "restore.missing", { name })} />
        ))}
    </ConfirmDialog>
  );
}

/** Confirm that a backup is deleted. If that has failed before, offer to delete only its record. */
export function DeleteBackupDialog({ backup, onClose }: BackupDialogProps) {
  const t = useT();
  const [isRecordOnly, setRecordOnly] = useState(false);
  const params = { ...selectBackup(backup).params, query: { record_only: isRecordOnly } };
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("delete.title", { id: backup.id })}
      description={t("origin", { name: backup.app, time: formatDateTime(backup.created_at) })}
      confirmLabel={t("delete.label")}
      confirmText={["succeeded", "partial"].includes(backup.status) ? backup.app : undefined}
      cli={["backups", "rm", backup.id, isRecordOnly && "--record-only"]}
      onConfirm={() => api.DELETE("/api/v1/backups/{backup_id}", { params })}
    >
      <p>{t("delete.effect")}</p>
      {backup.status === "deleting" && (
        <Checkbox label={t("delete.recordOnly")} checked={isRecordOnly} onCheckedChange={setRecordOnly} />
      )}
    </ConfirmDialog>
  );
}
