import { useQuery } from "@tanstack/react-query";
import { Box } from "lucide-react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Card, CardHeader, EmptyState, ErrorState, StatusBadge, Table, Td, Th } from "@/components";
import { formatBytes, formatCores, formatDuration } from "@/lib/format";
import { useT } from "./locales";
import type { App } from "./queries";

const USAGE_INTERVAL_MS = 5000;

/** List the instances of an application, or of its `selected` component, with their restarts, uptime and usage. */
export function InstanceTable({ app, selected }: { app: App; selected: string | undefined }) {
  const t = useT();
  const instances = app.components.flatMap((each) => (!selected || each.name === selected ? each.instances : []));
  const usage = useQuery({
    queryKey: ["app", app.name, "usage"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/usage", { params: { path: { app: app.name } } })),
    refetchInterval: USAGE_INTERVAL_MS,
    enabled: instances.length > 0,
  });
  return (
    <Card>
      <CardHeader title={t("overview.instances")} />
      {usage.error && !usage.data && <ErrorState error={usage.error} onRetry={usage.refetch} className="m-4" />}
      {instances.length === 0 ? (
        <EmptyState icon={Box} title={t("overview.noInstances")} description={t("overview.noInstancesHint")} />
      ) : (
        <Table label={t("overview.instances")}>
          <thead>
            <tr>
              <Th>{t("overview.instance")}</Th>
              <Th>{t("state")}</Th>
              <Th>{t("provider")}</Th>
              <Th>{t("overview.uptime")}</Th>
              <Th>{t("overview.restarts")}</Th>
              <Th>{t("overview.cpu")}</Th>
              <Th>{t("overview.memory")}</Th>
            </tr>
          </thead>
          <tbody className="whitespace-nowrap">
            {instances.map((instance) => (
              <InstanceRow
                key={`${instance.provider_id}/${instance.name}`}
                instance={instance}
                measured={usage.data?.instances.find(
                  ({ name, provider_id }) => name === instance.name && provider_id === instance.provider_id,
                )}
              />
            ))}
          </tbody>
        </Table>
      )}
    </Card>
  );
}

function InstanceRow({ instance, measured }: { instance: Schemas["Instance"]; measured?: Schemas["InstanceUsage"] }) {
  const t = useT();
  const exit =
    instance.state === "exited" && instance.exit_code !== null && t("overview.exitCode", { code: instance.exit_code });
  return (
    <tr>
      <Td className="font-mono text-xs">{instance.name}</Td>
      <Td>
        <StatusBadge status={instance.state} />
        <span className="ml-2 text-xs text-muted">{instance.oom_killed ? t("overview.outOfMemory") : exit}</span>
      </Td>
      <Td>{instance.provider_id}</Td>
      <Figure value={measured?.uptime_s} format={(seconds) => formatDuration(Math.ceil(seconds))} />
      <Figure value={measured?.restarts} format={String} />
      <Figure value={measured?.usage.cpu_millis} format={(millis) => formatCores(millis / 1000)} />
      <Figure value={measured?.usage.memory_bytes} format={formatBytes} />
    </tr>
  );
}

function Figure({ value, format }: { value: number | null | undefined; format: (value: number) => string }) {
  return typeof value === "number" ? <Td>{format(value)}</Td> : <Td className="text-muted">—</Td>;
}
