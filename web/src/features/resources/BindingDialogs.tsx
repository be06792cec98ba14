import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import { Alert, Checkbox, ConfirmDialog, Field, Input, Select, useTrackRun } from "@/components";
import { modelsQuery } from "@/features/models/queries";
import { NameChoice } from "@/features/scheduling/MemberChoice";
import { option, repeat } from "@/features/tasks/commands";
import { useT } from "./locales";
import { appsQuery, type Binding, isModelServer, resourcesQuery, useResourceType } from "./queries";

/** The application or the resource whose page shows the bindings. */
export interface BindingOwner {
  side: "app" | "resource";
  name: string;
  project: string;
}

const NO_OPTIONS = { components: [] as string[], prefix: "", replaces: "", data: "", path: "", isReadOnly: false };
/** Marks a model among the choices, because it may have the name of a resource. */
const MODEL_PREFIX = "model:";
const MODEL_VARIABLES = ["OPENAI_BASE_URL", "OPENAI_API_KEY", "OPENAI_MODEL"];
const REPLACEABLE_KINDS: readonly string[] = ["database", "cache", "queue"];

/** Ask for the other side of a binding and for its options, and bind the resource or the model. */
export function BindDialog({ owner, onClose }: { owner: BindingOwner; onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const track = useTrackRun();
  const [other, setOther] = useState("");
  const [form, setForm] = useState(NO_OPTIONS);
  const change = (changes: Partial<typeof form>) => setForm({ ...form, ...changes });
  const apps = (useQuery(appsQuery).data ?? []).filter(({ project }) => project === owner.project);
  const resources = (useQuery(resourcesQuery).data ?? []).filter(
    (each) =>
      each.project === owner.project && each.kind !== "capacity" && each.status !== "deleting" && !isModelServer(each),
  );
  const offersModels = owner.side === "app" && can("model.call", owner.project);
  const models = useQuery({ ...modelsQuery, enabled: offersModels }).data?.models ?? [];
  const model = other.startsWith(MODEL_PREFIX) ? other.slice(MODEL_PREFIX.length) : undefined;
  const names =
    owner.side === "app" ? { app: owner.name, resource: model ?? other } : { app: other, resource: owner.name };
  const resource = model ? undefined : resources.find(({ id }) => id === names.resource);
  const components = apps.find(({ name }) => name === names.app)?.components ?? [];
  const type = useResourceType(resource);
  const choices =
    owner.side === "app"
      ? resources.filter(({ bound_apps }) => !bound_apps.includes(owner.name)).map(({ id }) => id)
      : apps.map(({ name }) => name).filter((name) => !resource?.bound_apps.includes(name));
  const variables = model ? MODEL_VARIABLES : type?.variables;
  const replaceable =
    model || type?.is_mounted ? [] : components.filter(({ kind }) => REPLACEABLE_KINDS.includes(kind));
  const body = {
    ...(model ? { model } : { resource: names.resource }),
    components: form.components,
    prefix: form.prefix,
    replaces: form.replaces || undefined,
    copy_data: form.data ? form.data === "copy" : undefined,
    path: form.path || undefined,
    read_only: form.isReadOnly,
  };
  async function bind() {
    const run = await unwrap(api.POST("/api/v1/apps/{app}/bindings", { params: { path: { app: names.app } }, body }));
    track({
      run,
      goal: `bind ${names.resource} ${names.app}`,
      topics: [`name:${names.resource}`, `name:${names.app}`],
      pending: t("bind.pending", names),
      done: t("bind.done", names),
      failed: t("bind.failed", names),
    });
  }
  return (
    <ConfirmDialog
      open
      size="md"
      destructive={body.copy_data}
      onOpenChange={onClose}
      title={t(`bind.titles.${owner.side}`, { name: owner.name })}
      description={t("bind.effect")}
      confirmLabel={t("bind.submit")}
      confirmText={body.copy_data ? names.resource : undefined}
      disabled={!other}
      cli={[
        ...["resources", "bind", "-a", names.app || "APP", names.resource || "NAME"],
        ...repeat("--component", body.components),
        ...option("--prefix", body.prefix || undefined),
        ...option("--replace", body.replaces),
        ...(form.data ? [body.copy_data ? "--copy-data" : "--no-copy-data"] : []),
        ...option("--path", body.path),
        body.read_only && "--read-only",
      ]}
      onConfirm={bind}
    >
      <Field label={t(owner.side === "app" ? "resource" : "application")}>
        <Select
          value={other}
          onChange={(event) => {
            setOther(event.target.value);
            setForm(NO_OPTIONS);
          }}
        >
          <option value="">{t("choose")}</option>
          {choices.map((name) => (
            <option key={name}>{name}</option>
          ))}
          {offersModels && models.length > 0 && (
            <optgroup label={t("models")}>
              {models.map(({ name }) => (
                <option key={name} value={MODEL_PREFIX + name}>
                  {name}
                </option>
              ))}
            </optgroup>
          )}
        </Select>
      </Field>
      {other && (
        <>
          {components.length > 1 && (
            <NameChoice
              label={t("components")}
              hint={t(form.replaces ? "bind.clientsHint" : "bind.componentsHint")}
              names={components.map(({ name }) => name).filter((name) => name !== form.replaces)}
              selected={form.components}
              onChange={(selected) => change({ components: selected })}
            />
          )}
          <Field label={t("bind.prefix")} hint={variables?.map((name) => form.prefix + name).join(", ")}>
            <Input
              pattern="[A-Za-z_][A-Za-z0-9_]*"
              maxLength={64}
              value={form.prefix}
              onChange={(event) => change({ prefix: event.target.value.trim() })}
            />
          </Field>
          {type?.is_mounted && (
            <>
              <Field label={t("bind.path")} hint={t("bind.pathHint")}>
                <Input value={form.path} onChange={(event) => change({ path: event.target.value })} />
              </Field>
              <Checkbox
                label={t("readOnly")}
                checked={form.isReadOnly}
                onCheckedChange={(isReadOnly) => change({ isReadOnly })}
              />
            </>
          )}
          {replaceable.length > 0 && (
            <Field label={t("bind.replace")} hint={t("bind.replaceHint")}>
              <Select
                value={form.replaces}
                onChange={(event) => change({ replaces: event.target.value, data: "", components: [] })}
              >
                <option value="">{t("bind.replaceNothing")}</option>
                {replaceable.map(({ name }) => (
                  <option key={name}>{name}</option>
                ))}
              </Select>
            </Field>
          )}
          {form.replaces && (
            <Field label={t("bind.data")}>
              <Select required value={form.data} onChange={(event) => change({ data: event.target.value })}>
                <option value="">{t("choose")}</option>
                <option value="keep">{t("bind.keepData")}</option>
                {resource?.kind === "template" && can("resource.delete") && (
                  <option value="copy">{t("bind.copyData")}</option>
                )}
              </Select>
            </Field>
          )}
          {body.copy_data && <Alert tone="warning" title={t("bind.copyWarning", names)} />}
        </>
      )}
    </ConfirmDialog>
  );
}

/** Confirm that a binding is removed, and that a replaced component returns with its old data. */
export function UnbindDialog({ binding, onClose }: { binding: Binding; onClose: () => void }) {
  const t = useT();
  const track = useTrackRun();
  const { app, resource, replaces } = binding;
  const names = { app, resource: binding.model ?? resource };
  const [restoresReplaced, setRestoresReplaced] = useState(false);
  async function unbind() {
    const params = { path: { app, bound: resource }, query: { restore_replaced: restoresReplaced } };
    const run = await unwrap(api.DELETE("/api/v1/apps/{app}/bindings/{bound}", { params }));
    track({
      run,
      goal: `bind ${names.resource} ${names.app}`,
      topics: [`name:${names.resource}`, `name:${names.app}`],
      pending: t("unbind.pending", names),
      done: t("unbind.done", names),
      failed: t("unbind.failed", names),
    });
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("unbind.title", names)}
      description={t("unbind.effect")}
      confirmLabel={t("unbind.label")}
      disabled={!!replaces && !restoresReplaced}
      cli={["resources", "unbind", "-a", app, names.resource, restoresReplaced && "--restore-replaced"]}
      onConfirm={unbind}
    >
      {replaces && (
        <Checkbox
          label={t("unbind.restore", { name: replaces })}
          checked={restoresReplaced}
          onCheckedChange={setRestoresReplaced}
        />
      )}
    </ConfirmDialog>
  );
}
