import { useMutation } from "@tanstack/react-query";
import { PlugZap } from "lucide-react";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Button, CopyCliCommand, Dialog, Field, Input, Problem, Select, toast } from "@/components";
import { CheckList } from "./CheckList";
import { DetailFields, FieldGroup, focusFirstError, OptionField, revealElement } from "./FormFields";
import {
  buildAddCommand,
  buildRequest,
  EMPTY_FORM,
  type FormErrors,
  listOptions,
  needsUrl,
  type ProviderForm,
  resolveId,
  validateForm,
} from "./form";
import { useT } from "./locales";
import { reloadProviders } from "./queries";

/** Ask for a Docker engine, a Kubernetes cluster or a machine, test the connection, and register it. */
export function AddProviderDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [form, setForm] = useState(EMPTY_FORM);
  const [isSubmitted, setSubmitted] = useState(false);
  const test = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/connection-tests", { body: buildRequest(form) })),
  });
  const add = useMutation({
    mutationFn: () => unwrap(api.POST("/api/resources", { body: buildRequest(form) })),
    async onSuccess({ name }) {
      await reloadProviders();
      toast.success(t("form.added", { name }));
      onClose();
    },
  });
  const errors: FormErrors = isSubmitted ? validateForm(form) : {};
  const describe = (field: keyof FormErrors) => errors[field] && t(`errors.${errors[field]}`);
  const { required, optional } = listOptions(form);
  const isCluster = form.type === "kubernetes";
  const error = add.error ?? test.error;

  function change(changes: Partial<ProviderForm>) {
    setForm({ ...form, ...changes });
    test.reset();
  }

  function run(action: () => void) {
    setSubmitted(true);
    if (Object.keys(validateForm(form)).length) return focusFirstError();
    test.reset();
    add.reset();
    action();
  }

  const footer = (
    <>
      <CopyCliCommand args={buildAddCommand(form)} className="mr-auto -ml-2 max-sm:basis-full max-sm:justify-start" />
      <Button loading={test.isPending} disabled={add.isPending} onClick={() => run(test.mutate)}>
        <PlugZap />
        {t("form.test")}
      </Button>
      <Button type="submit" variant="primary" loading={add.isPending}>
        {t("add")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("form.title")}
      description={t("form.description")}
      footer={footer}
      onSubmit={() => run(add.mutate)}
    >
      <div className="grid gap-4 sm:grid-cols-2">
        <Field label={t("form.name")} error={describe("name")}>
          <Input maxLength={100} value={form.name} onChange={(event) => change({ name: event.target.value })} />
        </Field>
        <Field label={t("form.id")} hint={t("form.idHint")} error={describe("id")}>
          <Input className="font-mono" value={resolveId(form)} onChange={(e) => change({ id: e.target.value })} />
        </Field>
        <Field label={t("form.type")} className={isCluster ? undefined : "sm:col-span-2"}>
          <Select value={form.type} onChange={(event) => change({ type: event.target.value as ProviderForm["type"] })}>
            <option value="docker">{t("types.docker")}</option>
            <option value="kubernetes">{t("types.kubernetes")}</option>
            <option value="vm">{t("types.vm")}</option>
          </Select>
        </Field>
        {isCluster && (
          <Field label={t("form.authentication")}>
            <Select
              value={form.authentication}
              onChange={(event) => change({ authentication: event.target.value as ProviderForm["authentication"] })}
            >
              <option value="token">{t("options.token")}</option>
              <option value="kubeconfig">{t("options.kubeconfig")}</option>
            </Select>
          </Field>
        )}
      </div>
      {needsUrl(form) && (
        <Field
          label={t(isCluster ? "form.serverUrl" : "form.url")}
          hint={!isCluster && t(form.type === "vm" ? "form.machineHint" : "form.urlHint")}
          error={describe("url")}
        >
          <Input
            className="font-mono"
            placeholder={isCluster ? "https://host:6443" : "ssh://user@host"}
            value={form.url}
            onChange={(event) => change({ url: event.target.value })}
          />
        </Field>
      )}
      {[...required, ...optional].map((name) => (
        <OptionField
          key={name}
          name={name}
          optional={optional.includes(name)}
          value={form.options[name]}
          error={describe(name)}
          onChange={(value) => change({ options: { ...form.options, [name]: value } })}
        />
      ))}
      <FieldGroup title={t("form.more")}>
        <DetailFields details={form} errors={errors} onChange={(changes) => setForm({ ...form, ...changes })} />
      </FieldGroup>
      {(test.data || error) && (
        <div ref={revealElement} role="status" className="scroll-mb-5">
          {test.data ? <CheckList checks={test.data.checks} /> : <Problem error={error} />}
        </div>
      )}
    </Dialog>
  );
}
