import { useState } from "react";
import { api } from "@/api/client";
import { ConfirmDialog, Field, Input, toast } from "@/components";
import { DataOwnerField } from "@/features/resources/ResourceFields";
import { TargetField } from "./BackupFields";
import { useT } from "./locales";
import type { Schedule } from "./queries";
import { buildRecurrenceForm, buildScheduleCommand, RecurrenceFields, toRecurrence } from "./RecurrenceFields";

interface ScheduleDialogProps {
  /** The schedule to edit. Without it or `owner`, the dialog asks for an application or a resource. */
  schedule: Schedule | undefined;
  owner?: string;
  all: readonly Schedule[];
  onClose: () => void;
}

/** Ask when and where an application or a resource is backed up, and which backups are kept. */
export function ScheduleDialog({ schedule, owner, all, onClose }: ScheduleDialogProps) {
  const t = useT();
  const [app, setApp] = useState(schedule?.app ?? owner ?? "");
  const [form, setForm] = useState(() => buildForm(schedule));
  const change = (changes: Partial<typeof form>) => setForm({ ...form, ...changes });
  const { target, verifyDays } = form;
  async function save() {
    const body = { ...toRecurrence(form), target, verify_every_days: Number(verifyDays) };
    await api.PUT("/api/v1/backup-schedules/{app}", { params: { path: { app } }, body });
    toast.success(t("schedules.saved", { name: app }));
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={schedule ? t("schedules.edit", { name: app }) : t("schedules.add")}
      confirmLabel={t("save")}
      disabled={!app}
      cli={[
        ...buildScheduleCommand(form, [app || "NAME", "--target", target]),
        ...(form.enabled && (Number(verifyDays) || all.some((each) => each.app === app && each.verify_every_days))
          ? ["--verify-every", verifyDays]
          : []),
      ]}
      onConfirm={save}
    >
      {!schedule && !owner && (
        <DataOwnerField
          action="backup.manage"
          value={app}
          onChange={(name) => {
            setApp(name);
            // Saving the defaults over an existing schedule could shorten its retention.
            setForm(buildForm(all.find((each) => each.app === name)));
          }}
        />
      )}
      <RecurrenceFields form={form} change={change}>
        <TargetField app={app} value={target} onChange={(name) => change({ target: name })} />
        <Field label={t("schedules.verify")} hint={t("schedules.verifyHint")}>
          <Input
            required
            type="number"
            min={0}
            max={1000}
            value={verifyDays}
            onChange={(event) => change({ verifyDays: event.target.value })}
          />
        </Field>
      </RecurrenceFields>
    </ConfirmDialog>
  );
}

function buildForm(schedule: Schedule | undefined) {
  return {
    ...buildRecurrenceForm(schedule),
    target: schedule?.target ?? "local",
    verifyDays: String(schedule?.verify_every_days ?? 0),
  };
}
