import { useState } from "react";
import { api, type Schemas } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, Select } from "@/components";
import { useT } from "./locales";
import { refreshApp } from "./queries";

export type Autoscaler = Schemas["AutoscalerView"];

export const METRICS = ["cpu_percent", "memory_percent", "requests_per_s"] as const;

const FIELDS = ["min_replicas", "max_replicas", ...METRICS] as const;
const OPTIONS = {
  min_replicas: "--min",
  max_replicas: "--max",
  cpu_percent: "--cpu",
  memory_percent: "--memory",
  requests_per_s: "--requests",
};
const INITIAL = { min_replicas: 1, max_replicas: 3, cpu_percent: 70, memory_percent: null, requests_per_s: null };

interface AutoscalerDialogProps {
  app: string;
  /** The components that a new autoscaler can have. */
  components: readonly string[];
  edited: Autoscaler | undefined;
  onClose: () => void;
}

/** Set the bounds and targets of an autoscaler. Its schedules and stabilization windows stay as they are. */
export function AutoscalerDialog({ app, components, edited, onClose }: AutoscalerDialogProps) {
  const t = useT();
  const [component, setComponent] = useState(edited?.component ?? components[0] ?? "");
  const [predictive, setPredictive] = useState(edited?.policy.predictive ?? false);
  const [texts, setTexts] = useState<Partial<Record<(typeof FIELDS)[number], string>>>({});
  const getText = (field: (typeof FIELDS)[number]) => texts[field] ?? `${(edited?.policy ?? INITIAL)[field] ?? ""}`;
  const getNumber = (field: (typeof FIELDS)[number]) => Number(getText(field));
  async function save() {
    const targets = Object.fromEntries(METRICS.map((metric) => [metric, getNumber(metric) || null]));
    const bounds = { min_replicas: getNumber("min_replicas"), max_replicas: getNumber("max_replicas") };
    await api.PUT("/api/v1/apps/{app}/autoscalers/{component}", {
      params: { path: { app, component } },
      body: { ...edited?.policy, ...targets, ...bounds, predictive },
    });
    refreshApp(app);
  }
  const options = FIELDS.filter((field) => getNumber(field) || edited?.policy[field]).map(
    (field) => `${OPTIONS[field]}=${getNumber(field)}`,
  );
  const prediction = predictive ? "--predictive" : edited?.policy.predictive && "--no-predictive";
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={edited ? t("autoscaling.editOf", { name: component }) : t("autoscaling.add")}
      description={t("autoscaling.effect")}
      confirmLabel={t("save")}
      disabled={FIELDS.some((field) => Number.isNaN(getNumber(field)))}
      cli={["apps", "autoscale", "set", "-a", app, component, ...options, prediction]}
      onConfirm={save}
    >
      {!edited && (
        <Field label={t("component")}>
          <Select value={component} onChange={(event) => setComponent(event.target.value)}>
            {components.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </Select>
        </Field>
      )}
      <div className="grid grid-cols-2 gap-4">
        {FIELDS.map((field) => (
          <Field key={field} label={t(`autoscaling.fields.${field}`)}>
            <Input
              inputMode="decimal"
              aria-invalid={Number.isNaN(getNumber(field))}
              value={getText(field)}
              onChange={(event) => setTexts({ ...texts, [field]: event.target.value })}
            />
          </Field>
        ))}
      </div>
      <Checkbox label={t("autoscaling.predictive")} checked={predictive} onCheckedChange={setPredictive} />
    </ConfirmDialog>
  );
}
