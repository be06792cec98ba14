import { useState } from "react";
import { api } from "@/api/client";
import { ConfirmDialog, Field, Input } from "@/components";
import { option } from "@/features/tasks/commands";
import { ScopeField, useCommand } from "./AlertParts";
import { useT } from "./locales";
import { type Alert, type Scope, selectScope } from "./queries";

/** Ask which alerts to silence and for how long. With `alert`, the form starts with its rule and target. */
export function SilenceDialog({ alert, onClose }: { alert?: Alert; onClose: () => void }) {
  const t = useT();
  const [scope, setScope] = useState<Scope>(alert?.target.project);
  const command = useCommand(scope);
  const { app = "", component = "" } = alert?.target ?? {};
  const [form, setForm] = useState({ rule: alert?.rule ?? "", app, component, hours: "2", comment: "" });
  const bind = (key: keyof typeof form) => ({
    value: form[key],
    onChange: (event: { target: { value: string } }) => setForm({ ...form, [key]: event.target.value }),
  });
  const matchers = { rule: form.rule || null, app: form.app || null, component: form.component || null };
  const body = { ...matchers, comment: form.comment, duration_s: Number(form.hours) * 3600 };
  const options = (["rule", "app", "component", "comment"] as const).flatMap((key) =>
    option(`--${key}`, form[key] || null),
  );
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("silences.add")}
      description={t("silences.description")}
      confirmLabel={t("save")}
      cli={command("silences", "create", "--ttl", `${form.hours}h`, ...options)}
      onConfirm={() => api.POST("/api/v1/alert-silences", { ...selectScope(scope, undefined), body })}
    >
      {!alert && <ScopeField action="alert.silence" value={scope} onChange={setScope} />}
      <div className="grid gap-4 sm:grid-cols-2">
        {(["rule", "app", "component"] as const).map((key) => (
          <Field key={key} label={t(key)}>
            <Input placeholder={t("all")} {...bind(key)} />
          </Field>
        ))}
        <Field label={t("silences.hours")}>
          <Input required type="number" min={0.1} max={8760} step="any" {...bind("hours")} />
        </Field>
      </div>
      <Field label={t("silences.comment")}>
        <Input maxLength={255} {...bind("comment")} />
      </Field>
    </ConfirmDialog>
  );
}
