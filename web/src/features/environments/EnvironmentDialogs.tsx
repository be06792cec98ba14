import { useState } from "react";
import { useNavigate } from "react-router";
import { api, type Schemas, unwrap } from "@/api/client";
import { waitForRun } from "@/api/runs";
import { ConfirmDialog, Field, Input, Select, toast } from "@/components";
import { refreshApp } from "@/features/app/queries";
import { option, repeat } from "@/features/tasks/commands";
import { useT } from "./locales";

export type Environment = Schemas["EnvironmentView"];

export interface BaseDialogProps {
  base: string;
  onClose: () => void;
}

/** Split names that are separated by commas or spaces. */
export function splitNames(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}

/** Create a permanent environment, and wait for its import. */
export function CreateEnvironmentDialog({ base, onClose }: BaseDialogProps) {
  const t = useT();
  const [name, setName] = useState("");
  const [ref, setRef] = useState("");
  const [variables, setVariables] = useState("");
  const [secrets, setSecrets] = useState("");
  const body = {
    name,
    ref: ref || undefined,
    inherit_variables: splitNames(variables),
    inherit_secrets: splitNames(secrets),
  };
  async function create() {
    const run = await unwrap(api.POST("/api/v1/apps/{app}/environments", { params: { path: { app: base } }, body }));
    await waitForRun(run.workflow_id, run.run_id);
    toast.success(t("create.done", { app: run.app }));
    refreshApp(base);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("create.title")}
      confirmLabel={t("create.label")}
      cli={[
        ...["environments", "create", "-a", base, name],
        ...option("--ref", body.ref),
        ...repeat("--inherit-variable", body.inherit_variables),
        ...repeat("--inherit-secret", body.inherit_secrets),
      ]}
      onConfirm={create}
    >
      <Field label={t("name")} hint={t("create.nameHint", { base })}>
        <Input required placeholder="staging" value={name} onChange={(event) => setName(event.target.value)} />
      </Field>
      <Field label={t("ref")} hint={t("create.refHint", { base })}>
        <Input value={ref} onChange={(event) => setRef(event.target.value)} />
      </Field>
      <Field label={t("inheritVariables")} hint={t("inheritVariablesHint")}>
        <Input value={variables} onChange={(event) => setVariables(event.target.value)} />
      </Field>
      <Field label={t("inheritSecrets")} hint={t("inheritSecretsHint")}>
        <Input value={secrets} onChange={(event) => setSecrets(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

interface PromoteDialogProps {
  source: Environment;
  targets: readonly string[];
  onClose: () => void;
}

/** Promote the revision that was shown, even if the environment has been deployed again since. */
export function PromoteDialog({ source: { app, revision }, targets, onClose }: PromoteDialogProps) {
  const t = useT();
  const navigate = useNavigate();
  const [target, setTarget] = useState(targets[0] ?? "");
  async function promote() {
    const body = { source: app, revision };
    await api.POST("/api/v1/apps/{app}/promote", { params: { path: { app: target } }, body });
    refreshApp(target);
    void navigate(`/apps/${target}/deployments`);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("promote.title", { app })}
      description={t("promote.effect", { revision })}
      confirmLabel={t("promote.label")}
      cli={["environments", "promote", app, "--to", target, "--revision", `r${revision}`]}
      onConfirm={promote}
    >
      <Field label={t("promote.target")}>
        <Select value={target} onChange={(event) => setTarget(event.target.value)}>
          {targets.map((each) => (
            <option key={each}>{each}</option>
          ))}
        </Select>
      </Field>
    </ConfirmDialog>
  );
}
