import { useMutation } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useState } from "react";
import { toProblem } from "@/api/errors";
import { Button, Dialog, Field, Input, Problem, Select } from "@/components";
import { COMPONENT_KINDS, useKindLabel } from "@/components/graph";
import { useT as useRolloutT } from "@/features/rollouts/locales";
import type { ApplyChanges, Component, Draft } from "./changes";
import { FIELDS, type FieldName, findEvidence, formatLocation, isOverride, isSecret } from "./fields";
import { useT } from "./locales";

/** The names that the API accepts for environment variables, as the `pattern` of an input. */
export const VARIABLE_NAME_PATTERN = "[A-Za-z_][A-Za-z0-9_.\\-]*";

interface EditDialogProps {
  draft: Draft;
  component: Component;
  apply: ApplyChanges;
  onClose: () => void;
}

/** Edit a component's fields and variables. Each value that differs becomes an override; an empty one removes it. */
export function EditDialog({ draft, component, apply, onClose }: EditDialogProps) {
  const t = useT();
  const rolloutT = useRolloutT();
  const getKindLabel = useKindLabel();
  const { name } = component;
  const [edits, setEdits] = useState<Record<string, string>>({});
  const [added, setAdded] = useState<{ name: string; value: string }[]>([]);
  const current: Record<string, string> = Object.fromEntries([
    ...Object.entries(FIELDS).map(([field, { read }]) => [field, read(component)]),
    ...component.env.map((variable) => [`env.${variable.name}`, variable.value ?? ""]),
  ]);
  const save = useMutation({
    mutationFn: () => {
      const variables = added.filter((each) => each.name).map((each) => [`env.${each.name}`, each.value]);
      const values: Record<string, string> = { ...edits, ...Object.fromEntries(variables) };
      // The order of `current` puts the port before the fields that need it.
      const fields = Object.keys({ ...current, ...values }).filter((f) => f in values && values[f] !== current[f]);
      return apply(Object.fromEntries(fields.map((field) => [`${name}.${field}`, values[field] ?? ""])));
    },
    onSuccess: onClose,
  });
  const problem = save.error && toProblem(save.error);
  const invalidField = Object.keys(FIELDS).find((field) => problem?.where === `${name}.${field}`);

  const bind = (field: string) => ({
    value: edits[field] ?? current[field],
    onChange: (event: { target: { value: string } }) => setEdits({ ...edits, [field]: event.target.value }),
  });
  const isOverridden = (field: string) => `${name}.${field}` in draft.overrides.values;
  const reset = (field: string) =>
    edits[field] === "" ? (
      t("willReset")
    ) : (
      <>
        {t("overridden")} ·{" "}
        <button type="button" className="link" onClick={() => setEdits({ ...edits, [field]: "" })}>
          {t("reset")}
        </button>
      </>
    );
  const describe = (field: FieldName, label: string, fallback?: string) => {
    const evidence = findEvidence(draft, [`${name}.${FIELDS[field].fact}`]);
    const found =
      current[field] && evidence && !isOverride(evidence) && t("foundIn", { location: formatLocation(evidence) });
    return {
      label,
      hint: isOverridden(field) ? reset(field) : found || fallback,
      error: invalidField === field && `${problem?.detail} ${problem?.hint}`,
    };
  };
  // An override cannot blank a detected value, so an empty field would have no effect.
  const input = (field: FieldName) => <Input {...bind(field)} required={!!current[field] && !isOverridden(field)} />;
  const resetOption = (field: string) => edits[field] === "" && <option value="">{t("detected")}</option>;
  const footer = (
    <>
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" loading={save.isPending}>
        {t("save")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("editName", { name })}
      description={t("editDescription")}
      footer={footer}
      onSubmit={save.mutate}
    >
      <div className="grid grid-cols-2 gap-4 sm:grid-cols-6">
        <Field {...describe("kind", t("field.kind"))} className="col-span-2">
          <Select {...bind("kind")}>
            {resetOption("kind")}
            {COMPONENT_KINDS.map((kind) => (
              <option key={kind} value={kind}>
                {getKindLabel(kind)}
              </option>
            ))}
          </Select>
        </Field>
        <Field {...describe("image", t("field.image"), t("hint.image"))} className="col-span-2 sm:col-span-4">
          {input("image")}
        </Field>
        <Field {...describe("command", t("field.command"))} className="col-span-full">
          {input("command")}
        </Field>
        <Field {...describe("port", t("field.port"))} className="sm:col-span-2">
          {input("port")}
        </Field>
        <Field {...describe("publish", t("field.publish"))} className="sm:col-span-2">
          <Select {...bind("publish")}>
            {resetOption("publish")}
            <option value="false">{t("internal")}</option>
            <option value="true">{t("published")}</option>
            {/\d/.test(current.publish ?? "") && <option>{current.publish}</option>}
          </Select>
        </Field>
        <Field {...describe("health.path", t("field.healthPath"))} className="sm:col-span-2">
          {input("health.path")}
        </Field>
        <Field {...describe("replicas", t("field.replicas"))} className="sm:col-span-2">
          {input("replicas")}
        </Field>
        <Field {...describe("cpu", t("field.cpu"))} className="sm:col-span-2">
          {input("cpu")}
        </Field>
        <Field {...describe("memory", t("field.memory"), t("hint.memory"))} className="sm:col-span-2">
          <Input {...bind("memory")} pattern=".*[A-Za-z]" title={t("hint.memory")} required={!isOverridden("memory")} />
        </Field>
        <Field
          {...describe("placement.provider", t("field.provider"), t("hint.provider"))}
          className="col-span-2 sm:col-span-4"
        >
          {input("placement.provider")}
        </Field>
        <Field {...describe("rollout.strategy", rolloutT("strategy"))} className="col-span-2">
          <Select {...bind("rollout.strategy")}>
            {resetOption("rollout.strategy")}
            {/* A/B needs a header or a cookie, which only iarnet.yaml and `--set` can name. */}
            {(["rolling", "canary", "blue-green", "ab"] as const)
              .filter((each) => each !== "ab" || each === current["rollout.strategy"])
              .map((each) => (
                <option key={each} value={each}>
                  {rolloutT(`strategies.${each}`)}
                </option>
              ))}
          </Select>
        </Field>
      </div>
      <fieldset className="flex min-w-0 flex-col gap-2">
        <legend className="mb-1.5 text-[13px] font-medium">{t("environment")}</legend>
        {component.env.map((variable) => {
          const field = `env.${variable.name}`;
          return (
            <Field
              key={field}
              label={<span className="font-mono text-xs font-normal wrap-anywhere">{variable.name}</span>}
              hint={isOverridden(field) && reset(field)}
              className="grid grid-cols-[2fr_3fr] items-center gap-x-2 gap-y-1 [&>p]:col-start-2"
            >
              {isSecret(variable) ? (
                <Input disabled placeholder={t("secretValue")} />
              ) : (
                <Input
                  {...bind(field)}
                  required={!!current[field] && !isOverridden(field)}
                  placeholder={t(variable.required ? "required" : "notSet")}
                />
              )}
            </Field>
          );
        })}
        {added.map((variable, index) => {
          const update = (change: object) => setAdded(added.with(index, { ...variable, ...change }));
          return (
            <div key={index} className="grid grid-cols-[2fr_3fr] gap-2">
              <Input
                autoFocus
                aria-label={t("variableName")}
                placeholder={t("variableName")}
                pattern={VARIABLE_NAME_PATTERN}
                required={!!variable.value}
                value={variable.name}
                onChange={(event) => update({ name: event.target.value })}
              />
              <Input
                aria-label={t("variableValue")}
                placeholder={t("variableValue")}
                required={!!variable.name}
                value={variable.value}
                onChange={(event) => update({ value: event.target.value })}
              />
            </div>
          );
        })}
        <div className="flex flex-wrap items-center gap-x-3 gap-y-1">
          <Button size="sm" onClick={() => setAdded([...added, { name: "", value: "" }])}>
            <Plus />
            {t("addVariable")}
          </Button>
          <span className="text-xs text-muted">{t("hint.variables")}</span>
        </div>
      </fieldset>
      {save.error && !invalidField && <Problem error={save.error} />}
    </Dialog>
  );
}
