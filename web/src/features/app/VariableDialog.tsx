import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { ApiError } from "@/api/errors";
import { Checkbox, ConfirmDialog, Field, Input, Select, Textarea } from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import type { App } from "./queries";
import { findVariable, type VariableChange } from "./variableChanges";

const NAME_PATTERN = /^[A-Za-z_][A-Za-z0-9_.-]{0,255}$/;

interface VariableDialogProps {
  app: App;
  existing: readonly VariableChange[];
  /** The variable to edit. Without it, one is added. */
  variable?: VariableChange;
  onStage: (changes: VariableChange[]) => void;
  onClose: () => void;
}

/** Stage a new or edited variable. The value of a stored secret is never read. */
export function VariableDialog({ app, existing, variable, onStage, onClose }: VariableDialogProps) {
  const t = useT();
  const [name, setName] = useState(variable?.name ?? "");
  const [value, setValue] = useState(variable?.value ?? "");
  const [component, setComponent] = useState(variable?.component ?? "");
  const [secret, setSecret] = useState(variable?.secret ?? false);
  const validName = NAME_PATTERN.test(name);
  const change = { name, value, secret, component: component || null };
  const replaces = !variable && !!findVariable(existing, change);
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={variable ? t("variables.editOf", { name }) : t("variables.add")}
      description={t("variables.stageHint")}
      confirmLabel={t("variables.stage")}
      disabled={!validName || (secret && !value)}
      onConfirm={() => onStage([change])}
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
      <Field label={t("variables.value")} hint={variable?.value === null && t("variables.replaceSecret")}>
        <Textarea
          rows={3}
          autoComplete="off"
          className={cn("font-mono", secret && "[-webkit-text-security:disc]")}
          value={value}
          onChange={(event) => setValue(event.target.value)}
        />
      </Field>
      <Checkbox label={t("variables.storeSecret")} checked={secret} onCheckedChange={setSecret} />
      <ScopeField app={app} disabled={!!variable} value={component} onChange={setComponent} />
    </ConfirmDialog>
  );
}

/** Stage the variables of a pasted env file. A variable that is a secret stays one. */
export function PasteDialog({ app, existing, onStage, onClose }: Omit<VariableDialogProps, "variable">) {
  const t = useT();
  const [text, setText] = useState("");
  const [component, setComponent] = useState("");
  const [secret, setSecret] = useState(false);
  async function stage() {
    const request = { params: { path: { app: app.name } }, body: { text } };
    const { env } = await unwrap(api.POST("/api/v1/apps/{app}/env/parse", request));
    const found = Object.entries(env).map(([name, value]) => ({ name, value, component: component || null }));
    if (!found.length) throw new ApiError({ code: "InvalidInput", detail: t("variables.noneFound"), where: ".env" });
    onStage(
      found.map((each) => ({ ...each, secret: !!each.value && (secret || !!findVariable(existing, each)?.secret) })),
    );
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("variables.paste")}
      description={t("variables.stageHint")}
      confirmLabel={t("variables.stage")}
      disabled={!text.trim()}
      onConfirm={stage}
    >
      <Field label={t("variables.file")} hint={t("variables.fileHint")}>
        <Textarea
          rows={6}
          autoComplete="off"
          className="font-mono"
          placeholder={"LOG_LEVEL=debug\nWORKERS=4"}
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </Field>
      <Checkbox label={t("variables.storeSecrets")} checked={secret} onCheckedChange={setSecret} />
      <ScopeField app={app} value={component} onChange={setComponent} />
    </ConfirmDialog>
  );
}

interface ScopeFieldProps {
  app: App;
  value: string;
  disabled?: boolean;
  onChange: (component: string) => void;
}

function ScopeField({ app, value, disabled, onChange }: ScopeFieldProps) {
  const t = useT();
  const scopes = new Set([...app.components.map((each) => each.name), ...(value ? [value] : [])]);
  return (
    <Field label={t("variables.scope")} hint={t("variables.scopeHint")}>
      <Select disabled={disabled} value={value} onChange={(event) => onChange(event.target.value)}>
        <option value="">{t("variables.application")}</option>
        {[...scopes].map((each) => (
          <option key={each}>{each}</option>
        ))}
      </Select>
    </Field>
  );
}
