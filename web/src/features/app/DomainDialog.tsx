import { useState } from "react";
import { api, type Schemas } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, Select, Textarea } from "@/components";
import { useT } from "./locales";
import { type App, refreshApp } from "./queries";

type CertificateKind = Schemas["DomainView"]["certificate"];

const CERTIFICATE_OPTIONS: Record<CertificateKind, string[]> = {
  internal: [],
  acme: ["--acme"],
  uploaded: ["--cert", "chain.pem", "--key", "key.pem"],
  none: ["--http-only"],
};

/** Serve a component under a new domain. */
export function DomainDialog({ app, onClose }: { app: App; onClose: () => void }) {
  const t = useT();
  const published = app.components.find(({ addresses }) => addresses.length > 0) ?? app.components[0];
  const [host, setHost] = useState("");
  const [component, setComponent] = useState(published?.name ?? "");
  const [certificate, setCertificate] = useState<CertificateKind>("internal");
  const [wantsHttp, setWantsHttp] = useState(false);
  const [chain, setChain] = useState("");
  const [key, setKey] = useState("");
  const uploaded = certificate === "uploaded";
  const allowHttp = wantsHttp && certificate !== "none";
  async function add() {
    const body = { app: app.name, host, component, certificate, allow_http: allowHttp };
    await api.POST("/api/v1/communication/domains", { body: uploaded ? { ...body, chain, key } : body });
    refreshApp(app.name);
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("domains.add")}
      confirmLabel={t("domains.add")}
      disabled={!host || (uploaded && !(chain && key))}
      cli={[
        "domains",
        "create",
        "-a",
        app.name,
        host,
        component,
        ...CERTIFICATE_OPTIONS[certificate],
        allowHttp && "--allow-http",
      ]}
      onConfirm={add}
    >
      <Field label={t("domains.host")}>
        <Input
          placeholder={`${app.name}.localhost`}
          value={host}
          onChange={(event) => setHost(event.target.value.trim())}
        />
      </Field>
      <div className="grid gap-4 sm:grid-cols-2">
        <Field label={t("component")}>
          <Select value={component} onChange={(event) => setComponent(event.target.value)}>
            {app.components.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </Select>
        </Field>
        <Field label={t("domains.certificate")}>
          <Select value={certificate} onChange={(event) => setCertificate(event.target.value as CertificateKind)}>
            {(Object.keys(CERTIFICATE_OPTIONS) as CertificateKind[]).map((kind) => (
              <option key={kind} value={kind}>
                {t(`domains.kind.${kind}`)}
              </option>
            ))}
          </Select>
        </Field>
      </div>
      {uploaded && (
        <>
          <Field label={t("domains.chain")}>
            <Textarea className="font-mono text-xs" value={chain} onChange={(event) => setChain(event.target.value)} />
          </Field>
          <Field label={t("domains.key")} hint={t("domains.keyHint")}>
            <Textarea
              autoComplete="off"
              className="font-mono text-xs [-webkit-text-security:disc]"
              value={key}
              onChange={(event) => setKey(event.target.value)}
            />
          </Field>
        </>
      )}
      {certificate !== "none" && (
        <Checkbox label={t("domains.allowHttp")} checked={wantsHttp} onCheckedChange={setWantsHttp} />
      )}
    </ConfirmDialog>
  );
}
