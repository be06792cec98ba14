import { Plus, X } from "lucide-react";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Button, Checkbox, ConfirmDialog, Field, IconButton, Input, Select } from "@/components";
import { useFollowRun } from "./follow";
import { useT } from "./locales";
import type { Progress } from "./queries";
import {
  buildRetryBody,
  buildRetryCommand,
  FIELDS,
  hasName,
  type RetryOptions,
  type SettingRow,
  suggestSettings,
} from "./retry";

const POLICIES = ["auto", "hold", "rollback"] as const;

interface RetryDialogProps {
  progress: Pick<Progress, "app" | "failure" | "components">;
  /** The `--set` options to start with, instead of all those in the failure's hint. */
  proposal?: string;
  onClose: () => void;
}

/** Ask for settings to change, starting with those that the failure suggests, and retry with them. */
export function RetryDialog({ progress, proposal, onClose }: RetryDialogProps) {
  const t = useT();
  const follow = useFollowRun();
  const { app, failure } = progress;
  const suggested = suggestSettings(proposal ?? failure?.hint ?? "");
  const named = [failure, ...suggested, ...progress.components].flatMap((each) => each?.component || []);
  const blank: SettingRow = { component: named[0] ?? "", field: "env", name: "", value: "" };
  const [rows, setRows] = useState(() => (suggested.length ? suggested : [blank]).map((row, id) => ({ ...row, id })));
  const [fetch, setFetch] = useState(false);
  const [onFailure, setOnFailure] = useState<RetryOptions["onFailure"]>("auto");
  // An empty value would remove an override, which is not what an untouched suggestion means.
  const options = { rows: rows.filter((row) => row.value), fetch, onFailure };

  async function retry() {
    const body = buildRetryBody(options);
    follow(await unwrap(api.POST("/api/v1/apps/{app}/retry", { params: { path: { app } }, body })));
  }

  return (
    <ConfirmDialog
      open
      size="lg"
      onOpenChange={onClose}
      title={t("retry.title")}
      description={t("retry.description")}
      confirmLabel={t("actions.retry")}
      onConfirm={retry}
      cli={buildRetryCommand(app, options)}
    >
      {rows.map((row) => (
        <SettingFields
          key={row.id}
          row={row}
          components={progress.components.length ? [...new Set(named)] : []}
          onChange={(change) => setRows(rows.map((each) => (each === row ? { ...row, ...change } : each)))}
          onRemove={() => setRows(rows.filter((each) => each !== row))}
        />
      ))}
      <div className="flex flex-wrap items-center gap-x-3 gap-y-2">
        <Button size="sm" onClick={() => setRows([...rows, { ...blank, id: (rows.at(-1)?.id ?? 0) + 1 }])}>
          <Plus />
          {t("retry.add")}
        </Button>
        <p className="text-xs text-muted">{t("retry.note")}</p>
      </div>
      <div className="grid items-end gap-4 border-t pt-4 sm:grid-cols-2">
        <Field label={t("retry.onFailure")}>
          <Select value={onFailure} onChange={(event) => setOnFailure(event.target.value as typeof onFailure)}>
            {POLICIES.map((policy) => (
              <option key={policy} value={policy}>
                {t(`retry.policies.${policy}`)}
              </option>
            ))}
          </Select>
        </Field>
        <Checkbox className="h-8" label={t("retry.fetch")} checked={fetch} onCheckedChange={setFetch} />
      </div>
    </ConfirmDialog>
  );
}

interface SettingFieldsProps {
  row: SettingRow;
  /** Empty if the deployment failed before its components were known. */
  components: readonly string[];
  onChange: (change: Partial<SettingRow>) => void;
  onRemove: () => void;
}

function SettingFields({ row, components, onChange, onRemove }: SettingFieldsProps) {
  const t = useT();
  const bind = (name: keyof SettingRow) => ({
    value: row[name],
    onChange: (event: { target: { value: string } }) => onChange({ [name]: event.target.value }),
  });
  const secret = row.field === "secret";
  return (
    <fieldset aria-label={t("retry.setting")} className="flex min-w-0 items-end gap-1">
      <div className="grid min-w-0 flex-1 grid-cols-2 gap-2 sm:grid-cols-[3fr_5fr_4fr_4fr]">
        <Field label={t("component")}>
          {secret ? (
            <Input disabled value={t("retry.application")} />
          ) : components.length ? (
            <Select {...bind("component")}>
              {components.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </Select>
          ) : (
            <Input required={!!row.value} {...bind("component")} />
          )}
        </Field>
        <Field label={t("retry.setting")}>
          <Select {...bind("field")}>
            {(Object.keys(FIELDS) as SettingRow["field"][]).map((field) => (
              <option key={field} value={field}>
                {t(`retry.fields.${field}`)}
              </option>
            ))}
          </Select>
        </Field>
        {hasName(row) && (
          <Field label={t("retry.name")}>
            <Input
              required={!!row.value}
              placeholder={row.field === "other" ? "health.retries" : "LOG_LEVEL"}
              {...bind("name")}
            />
          </Field>
        )}
        <Field label={t("retry.value")} className={hasName(row) ? "" : "col-span-2"}>
          <Input type={secret ? "password" : "text"} placeholder={FIELDS[row.field]} {...bind("value")} />
        </Field>
      </div>
      <IconButton label={t("retry.remove")} onClick={onRemove}>
        <X />
      </IconButton>
    </fieldset>
  );
}
