import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan } from "@/access";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { ConfirmDialog, Field, Input, Problem, Select, Textarea } from "@/components";
import { type App, refreshApp } from "@/features/app/queries";
import { option, repeat } from "@/features/tasks/commands";
import { useT } from "./locales";

export type Rule = Schemas["FirewallRuleStatus"];

const COMMANDS = { "allow-app": "allow", "restrict-sources": "restrict", "deny-egress": "deny-egress" } as const;
const KINDS = Object.keys(COMMANDS) as Rule["kind"][];

/** Add a firewall rule, or change the addresses of the restriction `rule`. */
export function RuleDialog({ app, rule, onClose }: { app: App; rule?: Rule; onClose: () => void }) {
  const t = useT();
  const [kind, setKind] = useState<Rule["kind"]>("restrict-sources");
  const [chosenComponent, setComponent] = useState(rule?.component ?? "");
  const [port, setPort] = useState(String(rule?.port ?? ""));
  const [source, setSource] = useState("");
  const [addresses, setAddresses] = useState(rule?.sources.join("\n") ?? "");
  const components = app.components.map(({ name }) => name);
  const component = kind === "deny-egress" ? "" : chosenComponent || (kind === "allow-app" && components[0]) || "";
  const body = {
    kind,
    component: component || undefined,
    port: (component && Number(port)) || undefined,
    source_app: kind === "allow-app" ? source : undefined,
    sources: kind === "restrict-sources" ? addresses.split(/[\s,]+/).filter(Boolean) : [],
  };
  async function save() {
    await api.POST("/api/v1/apps/{app}/firewall", {
      params: { path: { app: app.name }, query: { replace: !!rule } },
      body,
    });
    refreshApp(app.name);
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={rule ? t("edit", { id: rule.id }) : t("add")}
      confirmLabel={t(rule ? "save" : "addLabel")}
      cli={[
        ...["services", "firewall", COMMANDS[kind], "-a", app.name],
        ...(kind === "allow-app" ? [body.component] : option("-c", body.component)),
        ...option("--port", body.port),
        ...option("--from", body.source_app),
        ...repeat("--source", body.sources),
        !!rule && "--replace",
      ]}
      onConfirm={save}
    >
      {!rule && (
        <Field label={t("kind")} hint={t(`hints.${kind}`)}>
          <Select value={kind} onChange={(event) => setKind(event.target.value as Rule["kind"])}>
            {KINDS.map((each) => (
              <option key={each} value={each}>
                {t(`kinds.${each}`)}
              </option>
            ))}
          </Select>
        </Field>
      )}
      {kind === "allow-app" && <SourceField target={app.name} value={source} onChange={setSource} />}
      {kind === "restrict-sources" && (
        <Field label={t("sources")} hint={t("sourcesHint")}>
          <Textarea
            required
            rows={3}
            placeholder="203.0.113.0/24"
            className="font-mono text-[13px]"
            value={addresses}
            onChange={(event) => setAddresses(event.target.value)}
          />
        </Field>
      )}
      {!rule && kind !== "deny-egress" && (
        <div className="grid gap-4 sm:grid-cols-2">
          <Field label={t("component")}>
            <Select value={component} onChange={(event) => setComponent(event.target.value)}>
              {kind === "restrict-sources" && <option value="">{t("allComponents")}</option>}
              {components.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </Select>
          </Field>
          {component && (
            <Field label={t("port")} hint={t("portHint")}>
              <Input
                type="number"
                min={1}
                max={65535}
                placeholder={t("optional")}
                value={port}
                onChange={(event) => setPort(event.target.value)}
              />
            </Field>
          )}
        </div>
      )}
    </ConfirmDialog>
  );
}

function SourceField({ target, value, onChange }: { target: string; value: string; onChange: (app: string) => void }) {
  const t = useT();
  const can = useCan();
  const query = useQuery({
    queryKey: ["apps", "all-projects"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/apps", { headers: IN_ALL_PROJECTS }))).apps,
  });
  // A rule needs the permission on both applications.
  const apps = query.data?.filter(({ name, project }) => name !== target && can("firewall.write", project)) ?? [];
  return (
    <>
      <Field label={t("source")}>
        <Select required value={value} onChange={(event) => onChange(event.target.value)}>
          <option value="">{t("choose")}</option>
          {apps.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </Select>
      </Field>
      {query.error && <Problem error={query.error} />}
    </>
  );
}
