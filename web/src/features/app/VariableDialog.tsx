import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, Select, Textarea, toast } from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import { type App, refreshApp } from "./queries";

type Variable = Schemas["Variable"];

const NAME_PATTERN = /^[A-Za-z_][A-Za-z0-9_.-]{0,255}$/;

interface VariableDialogProps {
  app: App;
  existing: readonly Variable[];
  /** The variable to edit. Without it, one is added. */
  variable?: Variable;
  onClose: () => void;
}

/** Add or edit a variable. The value of a secret is never read, and never part of the CLI command. */
export function VariableDialog({ app, existing, variable, onClose }: VariableDialogProps) {
  const t = useT();
  const patch = usePatchVariables(app.name);
  const [name, setName] = useState(variable?.name ?? "");
  const [value, setValue] = useState(variable?.value ?? "");
  const [component, setComponent] = useState(variable?.component ?? "");
  const [secret, setSecret] = useState(variable?.secret ?? false);
  const validName = NAME_PATTERN.test(name);
  const replaces = !variable && existing.some((each) => each.name === name && (each.component ?? "") === component);
  const scopes = new Set([...app.components.map((each) => each.name), ...(component ? [component] : [])]);
  const assignment = secret ? [name, "--sensitive"] : [`${name}=${value}`];
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={variable ? t("variables.editOf", { name }) : t("variables.add")}
      description={t("variables.effect")}
      confirmLabel={t("save")}
      disabled={!validName || (secret && !value)}
      cli={["env", "set", "-a", app.name, ...assignment, ...(component ? ["--component", component] : [])]}
      onConfirm={() => patch({ component: component || null, [secret ? "secret_env" : "env"]: { [name]: value } })}
    >
      <Field
        label={t("name")}
        error={name && !validName && t("variables.invalidName")}
        hint={replaces && t("variables.exists")}
      >
        <Input
          className="font-mono"
          placeholder="LOG_LEVEL"
          disabled={!!variable}
          value={name}
          onChange={(event) => setName(event.target.value.trim())}
        />
      </Field>
      <Field label={t("variables.value")} hint={variable?.secret && t("variables.replaceSecret")}>
        <Textarea
          rows={3}
          autoComplete="off"
          className={cn("font-mono", secret && "[-webkit-text-security:disc]")}
          value={value}
          onChange={(event) => setValue(event.target.value)}
        />
      </Field>
      <Checkbox label={t("variables.storeSecret")} checked={secret} onCheckedChange={setSecret} />
      <Field label={t("variables.scope")} hint={t("variables.scopeHint")}>
        <Select disabled={!!variable} value={component} onChange={(event) => setComponent(event.target.value)}>
          <option value="">{t("variables.application")}</option>
          {[...scopes].map((each) => (
            <option key={each}>{each}</option>
          ))}
        </Select>
      </Field>
    </ConfirmDialog>
  );
}

/** Confirm the removal of a variable. */
export function RemoveVariableDialog({
  app,
  variable,
  onClose,
}: {
  app: string;
  variable: Variable;
  onClose: () => void;
}) {
  const t = useT();
  const patch = usePatchVariables(app);
  const { name, component } = variable;
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("variables.removeOf", { name })}
      description={t("variables.effect")}
      confirmLabel={t("remove")}
      cli={["env", "rm", "-a", app, name, ...(component ? ["--component", component] : [])]}
      onConfirm={() => patch({ component, unset: [name] })}
    />
  );
}

function usePatchVariables(app: string) {
  const t = useT();
  return async (body: Schemas["EnvPatch"]) => {
    const { run } = await unwrap(api.PATCH("/api/v1/apps/{app}/env", { params: { path: { app } }, body }));
    toast.info(t(run ? "variables.deploying" : "variables.stored"));
    refreshApp(app);
  };
}
