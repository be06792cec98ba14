import { Activity, ArrowDownUp, Cpu, MemoryStick } from "lucide-react";
import type { Schemas } from "@/api/client";
import { Card, CardHeader, StatGrid, StatTile, StatusBadge, Table, Td, Th } from "@/components";
import { formatValue } from "@/components/chart";
import { cn } from "@/lib/cn";
import { formatBytes, formatCores, formatDuration } from "@/lib/format";
import { useT } from "./locales";
import { sumKnown } from "./selection";

interface CurrentUsageProps {
  usage: Schemas["AppUsage"];
  /** Show only this component; all if empty. */
  component: string;
}

/** Show the latest CPU, memory, network and request figures. */
export function UsageTiles(props: CurrentUsageProps) {
  const t = useT();
  const { usage, component } = props;
  const now = component ? usage.components.find(({ name }) => name === component)?.usage : usage.total;
  const running = selectInstances(props).filter(({ state }) => state === "running");
  const cpuLimit = sumKnown(running.map((instance) => instance.cpu_limit_millis));
  const memoryLimit = sumKnown(running.map((instance) => instance.memory_limit_bytes));
  const network = sumNetwork(now);
  const directions = {
    received: formatValue(now?.received_bytes_per_s, "bytesPerSecond"),
    sent: formatValue(now?.sent_bytes_per_s, "bytesPerSecond"),
  };
  const responses = { errors: formatValue(now?.error_share, "fraction"), latency: formatValue(now?.mean_s, "seconds") };
  return (
    <StatGrid>
      <StatTile
        label={t("cpu")}
        icon={Cpu}
        value={formatCpu(now?.cpu_millis)}
        hint={cpuLimit !== null && t("ofLimit", { limit: formatCpu(cpuLimit) })}
      />
      <StatTile
        label={t("memory")}
        icon={MemoryStick}
        value={formatValue(now?.memory_bytes, "bytes")}
        hint={memoryLimit !== null && t("ofLimit", { limit: formatBytes(memoryLimit) })}
      />
      <StatTile
        label={t("network")}
        icon={ArrowDownUp}
        value={formatValue(network, "bytesPerSecond")}
        hint={network !== null && t("inAndOut", directions)}
      />
      <StatTile
        label={t("requests")}
        icon={Activity}
        value={formatValue(now?.requests_per_s, "perSecond")}
        hint={!!now?.requests_per_s && t("errorsAndLatency", responses)}
      />
    </StatGrid>
  );
}

/** List the instances with their uptime, restarts and usage. */
export function InstanceTable(props: CurrentUsageProps) {
  const t = useT();
  const instances = selectInstances(props);
  if (!instances.length) return null;
  return (
    <Card>
      <CardHeader title={t("instances")} className="border-b-0" />
      <Table label={t("instances")} className="border-t whitespace-nowrap">
        <thead>
          <tr>
            {(["instance", "state", "provider"] as const).map((key) => (
              <Th key={key}>{t(key)}</Th>
            ))}
            {(["uptime", "restarts", "cpu", "memory", "network"] as const).map((key) => (
              <Th key={key} className="text-right">
                {t(key)}
              </Th>
            ))}
          </tr>
        </thead>
        <tbody>
          {instances.map(({ name, provider_id, state, uptime_s, restarts, usage }) => (
            <tr key={`${provider_id}/${name}`}>
              <Td className="font-mono text-xs">{name}</Td>
              <Td>
                <StatusBadge status={state} />
              </Td>
              <Td>{provider_id}</Td>
              <Td className="text-right">{uptime_s === null ? "—" : formatDuration(Math.ceil(uptime_s))}</Td>
              <Td className={cn("text-right", restarts > 0 && "font-medium text-warning")}>{restarts}</Td>
              <Td className="text-right">{formatCpu(usage.cpu_millis)}</Td>
              <Td className="text-right">{formatValue(usage.memory_bytes, "bytes")}</Td>
              <Td className="text-right">{formatValue(sumNetwork(usage), "bytesPerSecond")}</Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

function selectInstances({ usage, component }: CurrentUsageProps) {
  return usage.instances.filter((instance) => !component || instance.component === component);
}

function sumNetwork(usage: Schemas["Usage"] | undefined): number | null {
  return sumKnown([usage?.received_bytes_per_s, usage?.sent_bytes_per_s]);
}

function formatCpu(millis: number | null | undefined): string {
  return typeof millis === "number" ? formatCores(millis / 1000) : "—";
}
