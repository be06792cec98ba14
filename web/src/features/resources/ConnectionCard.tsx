import { useMutation, useQuery } from "@tanstack/react-query";
import { Eye, EyeOff } from "lucide-react";
import type { ReactNode } from "react";
import { useCan } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { Button, Card, CardHeader, CodeBlock, DescriptionList, Problem, toast } from "@/components";
import { formatCliCommand } from "@/lib/cli";
import { useT } from "./locales";
import { type Resource, selectResource, useResourceType } from "./queries";

/** Show how applications and people connect to a resource. The password is loaded only on request. */
export function ConnectionCard({ resource }: { resource: Resource }) {
  const t = useT();
  const can = useCan();
  const type = useResourceType(resource);
  const { id } = resource;
  const masked = useQuery({
    queryKey: ["resources", "connection", id],
    queryFn: () => unwrap(api.GET("/api/v1/resources/{resource}/connection", selectResource(id))),
  });
  const revealed = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/resources/{resource}/credentials", selectResource(id))),
    onError: toast.error,
    gcTime: 0,
  });
  const connection = revealed.data ?? masked.data;
  if (!connection) return masked.error && <Problem error={masked.error} />;
  const { local, password } = connection;
  const toggle = (
    <Button size="sm" loading={revealed.isPending} onClick={() => (password ? revealed.reset() : revealed.mutate())}>
      {password ? <EyeOff /> : <Eye />}
      {t(password ? "connection.hide" : "connection.reveal")}
    </Button>
  );
  return (
    <Card role="region" aria-label={t("connection.title")}>
      <CardHeader title={t("connection.title")} actions={type?.can_rotate && can("app.exec") && toggle} />
      <div className="divide-y">
        {password && (
          <Row title={t("connection.password")}>
            <CodeBlock text={password} />
          </Row>
        )}
        {Object.entries(connection.apps).map(([app, details]) => (
          <Row key={app} title={t("connection.fromApp", { app })}>
            <Details details={details} />
          </Row>
        ))}
        {!resource.bound_apps.length && (
          <Row title={t("connection.fromApps")}>
            <p className="text-muted">{t("connection.bind", { variables: type?.variables.join(", ") ?? "" })}</p>
          </Row>
        )}
        <Row title={t("connection.local")}>
          <p className="text-muted">{t(local ? "connection.forward" : "connection.noForward")}</p>
          {local && <CodeBlock text={connection.forward_command.join(" ")} />}
          {local && <Details details={local} />}
        </Row>
        {connection.shell.length > 0 && (
          <Row title={t("connection.shell")}>
            <CodeBlock text={formatCliCommand(["resources", "connect", id])} />
          </Row>
        )}
      </div>
    </Card>
  );
}

function Row({ title, children }: { title: string; children: ReactNode }) {
  return (
    <div className="grid gap-x-6 gap-y-2 px-4 py-3 md:grid-cols-[11rem_minmax(0,1fr)]">
      <h3 className="font-medium wrap-anywhere">{title}</h3>
      <div className="flex min-w-0 flex-col gap-2">{children}</div>
    </div>
  );
}

function Details({ details: { host, port, url, variables } }: { details: Schemas["ConnectionDetails"] }) {
  const t = useT();
  const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  const items = [
    { label: t("connection.host"), value: host },
    { label: t("connection.port"), value: port },
  ];
  return (
    <>
      <DescriptionList items={items} />
      {url && <CodeBlock text={url} />}
      <details>
        <summary className="text-muted">{t("connection.variables")}</summary>
        <CodeBlock className="mt-2" text={lines.join("\n")} />
      </details>
    </>
  );
}
