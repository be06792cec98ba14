import { useMutation, useQueryClient } from "@tanstack/react-query";
import { Lock, Plus, X } from "lucide-react";
import { useState } from "react";
import { api, type Schemas } from "@/api/client";
import { Badge, Button, Card, CardHeader, Checkbox, CopyCliCommand, IconButton, Input, Problem } from "@/components";
import { type Answers, MissingVariablesForm } from "../deployments/MissingVariablesForm";
import type { ApplyChanges, Draft } from "../orchestration/changes";
import { VARIABLE_NAME_PATTERN } from "../orchestration/EditDialog";
import { useT } from "./locales";

interface VariablesCardProps {
  draft: Draft;
  apply: ApplyChanges;
  /** Called when the required variables are stored. */
  onAnswered: () => void;
}

/** Ask for the required variables that have no value, and set or remove other variables. */
export function VariablesCard({ draft, apply, onAnswered }: VariablesCardProps) {
  const t = useT();
  const client = useQueryClient();
  const { app } = draft.source;
  const [adding, setAdding] = useState(false);
  const patch = async (body: Schemas["EnvPatch"]) => {
    await api.PATCH("/api/v1/apps/{app}/env", { params: { path: { app } }, body });
    await client.invalidateQueries({ queryKey: ["app", app] });
  };
  async function answer({ settings, component_secret_env, ...variables }: Answers) {
    const secrets = Object.entries(component_secret_env).map(([name, secret_env]) => [name, { secret_env }] as const);
    if (secrets.length || Object.keys({ ...variables.env, ...variables.secret_env }).length) {
      await patch({ ...variables, components: Object.fromEntries(secrets) });
    }
    // An override also reaches a component that was added here, which the analysis does not know.
    if (Object.keys(settings).length) await apply(settings);
    onAnswered();
  }
  const unset = useMutation({ mutationFn: patch });
  const { values, secrets } = draft.overrides;
  const stored = Object.keys({ ...values, ...secrets }).flatMap((key) => {
    const [, component, name] = /^([^.]+)\.env\.(.+)$/.exec(key) ?? [];
    return name ? [{ key, name, component: component === "*" ? null : component }] : [];
  });
  const count = new Set(draft.missing.map(({ name }) => name)).size;
  return (
    <Card className={count ? "border-warning/60" : undefined}>
      <CardHeader
        title={t("variables")}
        description={count ? t("missing", { count }) : t("nothingMissing")}
        className="last:border-b-0"
        actions={
          <Button size="sm" disabled={adding} onClick={() => setAdding(true)}>
            <Plus />
            {t("addVariable")}
          </Button>
        }
      />
      {(count > 0 || stored.length > 0 || adding) && (
        <div className="divide-y">
          {count > 0 && <MissingVariablesForm variables={draft.missing} onSubmit={answer} />}
          {stored.map(({ key, name, component }) => (
            <div key={key} className="flex items-center gap-2 py-1.5 pr-2 pl-4">
              <span className="flex min-w-0 items-center gap-2 md:w-64">
                <span className="truncate font-mono text-xs font-medium">{name}</span>
                <Badge>{component ?? t("allComponents")}</Badge>
              </span>
              <span className="flex min-w-0 flex-1 items-center gap-1.5 text-xs text-muted">
                {key in secrets && <Lock className="size-3 shrink-0" />}
                {key in secrets ? t("secret") : <span className="truncate font-mono">{values[key]}</span>}
              </span>
              <IconButton
                size="sm"
                label={t("removeVariable", { name })}
                onClick={() => unset.mutate({ component, unset: [name] })}
              >
                <X />
              </IconButton>
            </div>
          ))}
          {adding && <VariableForm app={app} onSave={patch} onClose={() => setAdding(false)} />}
        </div>
      )}
      {unset.error && <Problem error={unset.error} className="m-4" />}
    </Card>
  );
}

interface VariableFormProps {
  app: string;
  onSave: (body: Schemas["EnvPatch"]) => Promise<unknown>;
  onClose: () => void;
}

function VariableForm({ app, onSave, onClose }: VariableFormProps) {
  const t = useT();
  const [name, setName] = useState("");
  const [value, setValue] = useState("");
  const [chosen, setSecret] = useState<boolean>();
  const secret = chosen ?? /SECRET|PASS|TOKEN|KEY|CREDENTIAL|PRIVATE|DSN/i.test(name);
  const save = useMutation({
    mutationFn: () => onSave({ [secret ? "secret_env" : "env"]: { [name]: value } }),
    onSuccess: onClose,
  });
  const assignment = secret ? [name, "--sensitive"] : [`${name}=${value}`];
  return (
    <form
      aria-label={t("addVariable")}
      className="flex flex-wrap items-center gap-2 py-2.5 pr-2 pl-4"
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <div className="w-full md:w-64">
        <Input
          required
          autoFocus
          aria-label={t("variableName")}
          placeholder={t("variableName")}
          pattern={VARIABLE_NAME_PATTERN}
          value={name}
          onChange={(event) => setName(event.target.value)}
        />
      </div>
      <Input
        required
        type={secret ? "password" : "text"}
        autoComplete={secret ? "new-password" : "off"}
        aria-label={t("value")}
        placeholder={t("value")}
        className="flex-1 basis-24"
        value={value}
        onChange={(event) => setValue(event.target.value)}
      />
      <Checkbox label={t("secret")} checked={secret} onCheckedChange={setSecret} className="px-1 text-[13px]" />
      <Button type="submit" loading={save.isPending}>
        {t("save")}
      </Button>
      <CopyCliCommand compact args={["env", "set", "-a", app, ...assignment]} />
      <IconButton size="sm" label={t("cancel")} onClick={onClose}>
        <X />
      </IconButton>
      {save.error && <Problem error={save.error} className="mr-2 w-full" />}
    </form>
  );
}
