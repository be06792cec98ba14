import type { ReactNode } from "react";
import { Checkbox, Field, Input } from "@/components";
import { FieldSet } from "@/features/tasks/FormFields";
import { useT } from "./locales";
import type { Schedule } from "./queries";

/** The rules of a retention policy, from the shortest period to the longest. */
export const RETENTION_RULES = ["last", "daily", "weekly", "monthly"] as const;

type Form = ReturnType<typeof buildRecurrenceForm>;

interface RecurrenceFieldsProps {
  form: Form;
  change: (changes: Partial<Form>) => void;
  /** Further fields, between the times and the retention. */
  children?: ReactNode;
}

/** Ask when backups are made, and which of them are kept. */
export function RecurrenceFields({ form, change, children }: RecurrenceFieldsProps) {
  const t = useT();
  const bind = (key: "hours" | "at" | (typeof RETENTION_RULES)[number]) => ({
    required: true,
    value: form[key],
    onChange: (event: { target: { value: string } }) => change({ [key]: event.target.value }),
  });
  return (
    <>
      <Checkbox
        label={t("schedules.enabled")}
        checked={form.enabled}
        onCheckedChange={(on) => change({ enabled: on })}
      />
      <div className="grid grid-cols-2 gap-4">
        <Field label={t("schedules.hours")}>
          <Input type="number" min={1} max={744} {...bind("hours")} />
        </Field>
        <Field label={t("schedules.at")}>
          <Input type="time" {...bind("at")} />
        </Field>
      </div>
      {children}
      <FieldSet label={t("schedules.retention")} hint={t("schedules.retentionHint")}>
        <div className="grid grid-cols-2 gap-4 sm:grid-cols-4">
          {RETENTION_RULES.map((rule) => (
            <Field key={rule} label={t(`schedules.rules.${rule}`)}>
              <Input type="number" min={rule === "last" ? 1 : 0} max={1000} {...bind(rule)} />
            </Field>
          ))}
        </div>
      </FieldSet>
    </>
  );
}

/** Return the values of the fields for a schedule, or the defaults. */
export function buildRecurrenceForm(schedule?: Pick<Schedule, "enabled" | "every_hours" | "at" | "retention"> | null) {
  const { last = 3, daily = 7, weekly = 4, monthly = 0 } = schedule?.retention ?? {};
  return {
    enabled: schedule?.enabled ?? true,
    hours: String(schedule?.every_hours ?? 24),
    at: schedule?.at ?? "02:00",
    last: String(last),
    daily: String(daily),
    weekly: String(weekly),
    monthly: String(monthly),
  };
}

/** Return the values of the fields as the API takes them. */
export function toRecurrence(form: Form) {
  const retention = Object.fromEntries(RETENTION_RULES.map((rule) => [rule, Number(form[rule])]));
  return { enabled: form.enabled, every_hours: Number(form.hours), at: form.at, retention };
}

/** Return the command that saves the fields for `subject`, which is a name or options. */
export function buildScheduleCommand(form: Form, subject: string[]) {
  if (!form.enabled) return ["backups", "schedules", "rm", ...subject];
  const kept = RETENTION_RULES.flatMap((rule) => [`--keep-${rule}`, form[rule]]);
  return ["backups", "schedules", "set", ...subject, "--every", form.hours, "--at", form.at, ...kept];
}
