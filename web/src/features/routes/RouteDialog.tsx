import { Plus, X } from "lucide-react";
import { useState } from "react";
import { api } from "@/api/client";
import { Button, ConfirmDialog, Field, IconButton, Input, Select, Textarea } from "@/components";
import { type App, refreshApp } from "@/features/app/queries";
import {
  type BackendForm,
  buildBody,
  buildCommand,
  createBackend,
  createForm,
  parsePairs,
  type Route,
  type RouteForm,
} from "./form";
import { useT } from "./locales";

type FieldChange = { target: { value: string } };

/** Add a route, or edit `route`. */
export function RouteDialog({ app, route, onClose }: { app: App; route?: Route; onClose: () => void }) {
  const t = useT();
  const published = app.components.find(({ addresses }) => addresses.length > 0) ?? app.components[0];
  const [initial] = useState(() => createForm(published?.name ?? "", route));
  const [form, setForm] = useState(initial);
  const setBackends = (to: BackendForm[]) => setForm({ ...form, to });
  const bind = (name: Exclude<keyof RouteForm, "to">) => ({
    value: form[name],
    onChange: ({ target }: FieldChange) => setForm({ ...form, [name]: target.value }),
  });
  const hasOptions = !!(initial.hosts || initial.headers || initial.cookies || initial.mirror);
  async function save() {
    const body = buildBody(app.name, form);
    if (route)
      await api.PUT("/api/v1/communication/routes/{route_id}", { params: { path: { route_id: route.id } }, body });
    else await api.POST("/api/v1/communication/routes", { body: { ...body, id: form.id || null } });
    refreshApp(app.name);
  }
  return (
    <ConfirmDialog
      open
      size="lg"
      onOpenChange={onClose}
      title={route ? t("editOf", { id: route.id }) : t("add")}
      confirmLabel={t("save")}
      disabled={!parsePairs(form.headers) || !parsePairs(form.cookies)}
      cli={buildCommand(app.name, form, !!route)}
      onConfirm={save}
    >
      <div className="grid gap-4 sm:grid-cols-3">
        <Field label={t("source")}>
          <ComponentSelect
            app={app}
            value={form.component}
            onChange={(component) => setForm({ ...form, component, port: "" })}
          />
        </Field>
        <Field label={t("port")}>
          <Input type="number" min={1} max={65535} placeholder={t("firstPort")} {...bind("port")} />
        </Field>
        <Field label={t("path")}>
          <Input required className="font-mono" {...bind("path")} />
        </Field>
      </div>
      {form.to.map((backend, index) => (
        <BackendFields
          key={index}
          app={app}
          number={index + 1}
          backend={backend}
          onChange={(changed) => setBackends(form.to.map((each) => (each === backend ? changed : each)))}
          onRemove={form.to.length > 1 ? () => setBackends(form.to.filter((each) => each !== backend)) : undefined}
        />
      ))}
      <Button
        size="sm"
        className="self-start"
        onClick={() => setBackends([...form.to, createBackend({ component: form.component })])}
      >
        <Plus />
        {t("addBackend")}
      </Button>
      <details open={hasOptions}>
        <summary className="cursor-pointer text-[13px] font-medium">{t("more")}</summary>
        <div className="mt-3 grid gap-4 sm:grid-cols-2">
          <Field label={t("hosts")} className="sm:col-span-2">
            <Input placeholder="example.org, www.example.org" {...bind("hosts")} />
          </Field>
          {(["headers", "cookies"] as const).map((name) => (
            <Field key={name} label={t(name)} hint={t("pairsHint")} error={!parsePairs(form[name]) && t("pairsHint")}>
              <Textarea rows={2} className="font-mono" {...bind(name)} />
            </Field>
          ))}
          <Field label={t("timeout")}>
            <Input type="number" step="any" placeholder={t("none")} {...bind("timeout")} />
          </Field>
          <Field label={t("retries")}>
            <Input type="number" placeholder={t("defaultRetries")} {...bind("retries")} />
          </Field>
          <Field label={t("mirror")}>
            <ComponentSelect
              optional
              app={app}
              value={form.mirror}
              onChange={(mirror) => setForm({ ...form, mirror })}
            />
          </Field>
          <Field label={t("id")}>
            <Input disabled={!!route} placeholder={t("generated")} {...bind("id")} />
          </Field>
        </div>
      </details>
    </ConfirmDialog>
  );
}

interface BackendFieldsProps {
  app: App;
  number: number;
  backend: BackendForm;
  onChange: (backend: BackendForm) => void;
  onRemove?: () => void;
}

function BackendFields({ app, number, backend, onChange, onRemove }: BackendFieldsProps) {
  const t = useT();
  const bind = (name: keyof BackendForm) => ({
    type: "number",
    value: backend[name],
    onChange: ({ target }: FieldChange) => onChange({ ...backend, [name]: target.value }),
  });
  return (
    <fieldset className="flex min-w-0 items-end gap-1 rounded-lg border px-3 pt-1 pb-3">
      <legend className="px-1 text-xs text-muted">{t("backend", { number })}</legend>
      <div className="grid min-w-0 flex-1 grid-cols-2 gap-2 sm:grid-cols-4">
        <Field label={t("component")}>
          <ComponentSelect
            app={app}
            value={backend.component}
            onChange={(component) => onChange({ ...backend, component, port: "" })}
          />
        </Field>
        <Field label={t("port")}>
          <Input min={1} max={65535} placeholder={t("firstPort")} {...bind("port")} />
        </Field>
        <Field label={t("revision")}>
          <Input min={1} placeholder={t("anyRevision")} {...bind("revision")} />
        </Field>
        <Field label={t("weight")}>
          <Input required min={0} max={10000} {...bind("weight")} />
        </Field>
      </div>
      <IconButton label={t("removeBackend", { number })} disabled={!onRemove} onClick={onRemove}>
        <X />
      </IconButton>
    </fieldset>
  );
}

interface ComponentSelectProps {
  app: App;
  value: string;
  optional?: boolean;
  onChange: (component: string) => void;
}

function ComponentSelect({ app, value, optional, onChange }: ComponentSelectProps) {
  const t = useT();
  // A route can name a component that a later deployment has removed.
  const names = new Set([...app.components.map(({ name }) => name), value].filter(Boolean));
  return (
    <Select value={value} onChange={(event) => onChange(event.target.value)}>
      {optional && <option value="">{t("none")}</option>}
      {[...names].map((name) => (
        <option key={name}>{name}</option>
      ))}
    </Select>
  );
}
