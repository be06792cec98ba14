import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan, useProjectOption } from "@/access";
import { api, IN_ALL_PROJECTS } from "@/api/client";
import { ConfirmDialog, Field, Input, ProjectField, Textarea, toast } from "@/components";
import { option, repeat } from "@/features/tasks/commands";
import { splitList } from "./forms";
import { useT } from "./locales";
import { reloadServices, type Service, servicesQuery } from "./queries";

const NAME = /^[a-z0-9]([a-z0-9_-]{0,38}[a-z0-9])?$/;

/** Ask for an external service's endpoints and checks, and register it. With `service`, replace its registration. */
export function RegisterServiceDialog({ service, onClose }: { service?: Service; onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const spec = service?.spec;
  const [form, setForm] = useState({
    name: service?.name ?? "",
    type: spec?.type ?? "http",
    endpoints: spec?.endpoints.join("\n") ?? "",
    healthCheck: spec?.health_check ?? "",
    interval: String(spec?.health_interval_s ?? 5),
    timeout: String(spec?.timeout_s ?? 30),
    maxRequests: String(spec?.circuit_breaker.max_requests ?? 1024),
    ttl: String(spec?.ttl_s ?? ""),
    dependencies: spec?.dependencies.join(", ") ?? "",
  });
  const bind = (key: keyof typeof form) => ({
    value: form[key],
    onChange: (event: { target: { value: string } }) => setForm({ ...form, [key]: event.target.value }),
  });
  const { name } = form;
  // Registering replaces a service of the same name. The dialog's own registration must not count as one.
  const [isSent, setSent] = useState(false);
  const known = useQuery(servicesQuery).data;
  const isTaken = !service && !isSent && !!known?.some((each) => each.name === name);
  const body = {
    ...spec,
    name,
    type: form.type,
    endpoints: splitList(form.endpoints),
    health_check: form.healthCheck || null,
    health_interval_s: Number(form.interval),
    timeout_s: Number(form.timeout),
    circuit_breaker: { ...spec?.circuit_breaker, max_requests: Number(form.maxRequests) },
    dependencies: splitList(form.dependencies),
    ttl_s: form.ttl ? Number(form.ttl) : null,
  };
  const cli = [
    ...useProjectOption(service?.project),
    ...["services", "create", name || "NAME", ...(body.endpoints.length ? body.endpoints : ["URL"])],
    ...["--type", body.type, ...option("--health-check", body.health_check)],
    ...["--health-interval", `${form.interval}s`, "--timeout", `${form.timeout}s`, "--max-requests", form.maxRequests],
    ...repeat("--depends-on", body.dependencies),
    ...option("--ttl", body.ttl_s && `${body.ttl_s}s`),
  ];
  async function register() {
    const scope = service && { params: { query: { project: service.project } }, headers: IN_ALL_PROJECTS };
    setSent(true);
    try {
      await api.POST("/api/v1/services", { ...scope, body });
    } catch (error) {
      setSent(false);
      throw error;
    }
    await reloadServices();
    toast.success(t("register.done", { name }));
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={service ? t("register.editTitle", { name }) : t("register.label")}
      description={t("register.effect")}
      confirmLabel={t(service ? "save" : "register.submit")}
      disabled={!known || isTaken || !NAME.test(name) || !body.endpoints.length}
      cli={cli}
      onConfirm={register}
    >
      {!service && (
        <>
          <Field
            label={t("name")}
            error={isTaken ? t("register.taken") : name && !NAME.test(name) && t("register.invalidName")}
          >
            <Input autoCapitalize="none" {...bind("name")} />
          </Field>
          <ProjectField action="service.register" />
        </>
      )}
      <Field
        label={t("endpoints")}
        hint={t(can("service.register_private") ? "register.endpointsHint" : "register.publicEndpointsHint")}
      >
        <Textarea
          rows={2}
          className="font-mono text-xs"
          placeholder="https://billing.example.com"
          {...bind("endpoints")}
        />
      </Field>
      <div className="grid gap-4 sm:grid-cols-2">
        <Field label={t("healthCheck")} hint={t("register.healthCheckHint")}>
          <Input pattern="/.*" placeholder="/health" {...bind("healthCheck")} />
        </Field>
        <Field label={t("type")} hint={t("register.typeHint")}>
          <Input required maxLength={63} {...bind("type")} />
        </Field>
        <Field label={t("register.interval")}>
          <Input required type="number" min={1} max={300} step="any" {...bind("interval")} />
        </Field>
        <Field label={t("register.timeout")}>
          <Input required type="number" min={0.01} max={3600} step="any" {...bind("timeout")} />
        </Field>
        <Field label={t("register.maxRequests")} hint={t("register.maxRequestsHint")}>
          <Input required type="number" min={1} max={100_000} {...bind("maxRequests")} />
        </Field>
        <Field label={t("register.ttl")} hint={t("register.ttlHint")}>
          <Input type="number" min={1} max={86_400} {...bind("ttl")} />
        </Field>
      </div>
      <Field label={t("dependencies")} hint={t("register.dependenciesHint")}>
        <Input autoCapitalize="none" {...bind("dependencies")} />
      </Field>
    </ConfirmDialog>
  );
}
