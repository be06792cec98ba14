import { useState } from "react";
import { api } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, toast } from "@/components";
import { DataOwnerField } from "@/features/resources/ResourceFields";
import { FieldSet } from "@/features/tasks/FormFields";
import { TargetField } from "./BackupFields";
import { useT } from "./locales";
import type { Schedule } from "./queries";

/** The rules of a retention policy, from the shortest period to the longest. */
export const RETENTION_RULES = ["last", "daily", "weekly", "monthly"] as const;

interface ScheduleDialogProps {
  /** The schedule to edit. Without it, the dialog asks for an application or a resource. */
  schedule: Schedule | undefined;
  all: readonly Schedule[];
  onClose: () => void;
}

/** Ask when and where an application or a resource is backed up, and which backups are kept. */
export function ScheduleDialog({ schedule, all, onClose }: ScheduleDialogProps) {
  const t = useT();
  const [app, setApp] = useState(schedule?.app ?? "");
  const [form, setForm] = useState(() => buildForm(schedule));
  const change = (changes: Partial<typeof form>) => setForm({ ...form, ...changes });
  const bind = (key: "hours" | "at" | "verifyDays" | (typeof RETENTION_RULES)[number]) => ({
    required: true,
    value: form[key],
    onChange: (event: { target: { value: string } }) => change({ [key]: event.target.value }),
  });
  const { enabled, hours, at, target, verifyDays } = form;
  async function save() {
    const retention = Object.fromEntries(RETENTION_RULES.map((rule) => [rule, Number(form[rule])]));
    const body = { enabled, every_hours: Number(hours), at, target, retention, verify_every_days: Number(verifyDays) };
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
        ...["backups", "schedule", app || "NAME", "--every", hours, "--at", at, "--target", target],
        ...RETENTION_RULES.flatMap((rule) => [`--keep-${rule}`, form[rule]]),
        ...(Number(verifyDays) || all.some((each) => each.app === app && each.verify_every_days)
          ? ["--verify-every", verifyDays]
          : []),
        !enabled && "--off",
      ]}
      onConfirm={save}
    >
      {!schedule && (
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
      <Checkbox label={t("schedules.enabled")} checked={enabled} onCheckedChange={(on) => change({ enabled: on })} />
      <div className="grid grid-cols-2 gap-4">
        <Field label={t("schedules.hours")}>
          <Input type="number" min={1} max={744} {...bind("hours")} />
        </Field>
        <Field label={t("schedules.at")}>
          <Input type="time" {...bind("at")} />
        </Field>
      </div>
      <TargetField app={app} value={target} onChange={(name) => change({ target: name })} />
      <Field label={t("schedules.verify")} hint={t("schedules.verifyHint")}>
        <Input type="number" min={0} max={1000} {...bind("verifyDays")} />
      </Field>
      <FieldSet label={t("schedules.retention")} hint={t("schedules.retentionHint")}>
        <div className="grid grid-cols-2 gap-4 sm:grid-cols-4">
          {RETENTION_RULES.map((rule) => (
            <Field key={rule} label={t(`schedules.rules.${rule}`)}>
              <Input type="number" min={rule === "last" ? 1 : 0} max={1000} {...bind(rule)} />
            </Field>
          ))}
        </div>
      </FieldSet>
    </ConfirmDialog>
  );
}

function buildForm(schedule: Schedule | undefined) {
  const { last = 3, daily = 7, weekly = 4, monthly = 0 } = schedule?.retention ?? {};
  return {
    enabled: schedule?.enabled ?? true,
    hours: String(schedule?.every_hours ?? 24),
    at: schedule?.at ?? "02:00",
    target: schedule?.target ?? "local",
    verifyDays: String(schedule?.verify_every_days ?? 0),
    last: String(last),
    daily: String(daily),
    weekly: String(weekly),
    monthly: String(monthly),
  };
}
