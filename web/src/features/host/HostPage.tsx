import { useQuery } from "@tanstack/react-query";
import { ArrowDownUp, Cpu, HardDrive, type LucideIcon, MemoryStick } from "lucide-react";
import type { Schemas } from "@/api/client";
import {
  Card,
  CardBody,
  CardHeader,
  CopyCliCommand,
  Meter,
  Page,
  QueryState,
  Skeleton,
  StatGrid,
  StatTile,
} from "@/components";
import { formatValue, RangeControl, TimeSeriesChart, useUsageRange } from "@/components/chart";
import { formatPercent } from "@/lib/format";
import { useGauges } from "./gauges";
import { DisksCard, InterfacesCard, NodeCard, SystemCard } from "./HardwareCards";
import { HostHeader } from "./HostHeader";
import { useT } from "./locales";
import { ProcessesCard } from "./ProcessesCard";
import { historyQuery, hostQuery, usageQuery } from "./queries";

const ICONS = { cpu: Cpu, memory: MemoryStick, disk: HardDrive, network: ArrowDownUp } satisfies Record<
  string,
  LucideIcon
>;

/** Show the usage, history and hardware of the node's host. */
export default function HostPage() {
  const t = useT();
  const usage = useQuery(usageQuery);
  const hardware = useQuery(hostQuery);
  return (
    <Page>
      <HostHeader description={t("description")} actions={<CopyCliCommand args={["node", "top"]} />} />
      <QueryState query={usage} loading={<Skeleton className="h-32" />}>
        {(current) => <UsageTiles usage={current} />}
      </QueryState>
      <ProcessesCard />
      <HistoryCard usage={usage.data} />
      <QueryState query={hardware}>
        {(host) => (
          <>
            <div className="grid gap-4 lg:grid-cols-2">
              <SystemCard host={host} />
              <NodeCard />
            </div>
            {!!host.disks?.length && <DisksCard disks={host.disks} />}
            {host.network_interfaces && (
              <InterfacesCard interfaces={host.network_interfaces} traffic={usage.data?.network?.interfaces} />
            )}
          </>
        )}
      </QueryState>
    </Page>
  );
}

function UsageTiles({ usage }: { usage: Schemas["HostUsage"] }) {
  const t = useT();
  const listGauges = useGauges();
  const { network } = usage;
  return (
    <StatGrid>
      {listGauges(usage).map(({ name, reading }) =>
        reading ? (
          <StatTile
            key={name}
            label={t(name)}
            icon={ICONS[name]}
            value={formatPercent(reading.share)}
            hint={reading.detail}
          >
            <Meter label={t(name)} value={reading.share} className="mt-2" />
          </StatTile>
        ) : (
          <DisabledTile key={name} name={name} />
        ),
      )}
      {network ? (
        <StatTile
          label={t("network")}
          icon={ICONS.network}
          value={formatValue(network.received_bytes_per_s + network.sent_bytes_per_s, "bytesPerSecond")}
          hint={
            <>
              <p>{`${t("received")} ${formatValue(network.received_bytes_per_s, "bytesPerSecond")}`}</p>
              <p>{`${t("sent")} ${formatValue(network.sent_bytes_per_s, "bytesPerSecond")}`}</p>
            </>
          }
        />
      ) : (
        <DisabledTile name="network" />
      )}
    </StatGrid>
  );
}

function DisabledTile({ name }: { name: keyof typeof ICONS }) {
  const t = useT();
  const hint = (
    <>
      <p>{t("disabled")}</p>
      <p>{t("disabledHint", { key: `resources.${name}` })}</p>
    </>
  );
  return <StatTile label={t(name)} icon={ICONS[name]} value="—" hint={hint} />;
}

function HistoryCard({ usage }: { usage: Schemas["HostUsage"] | undefined }) {
  const t = useT();
  const [range, setRange] = useUsageRange();
  const query = useQuery(historyQuery(range));
  const listCharts = (history: Schemas["HostUsageHistory"]) => {
    const cpu = history.cpu_percent.map((percent) => (percent === null ? null : percent / 100));
    const traffic = [
      { label: t("received"), values: history.received_bytes_per_s },
      { label: t("sent"), values: history.sent_bytes_per_s, color: 2 },
    ];
    return [
      { name: "cpu", unit: "fraction", series: [{ label: t("used"), values: cpu }] },
      { name: "memory", unit: "bytes", series: [{ label: t("used"), values: history.memory_bytes }] },
      { name: "disk", unit: "bytes", series: [{ label: t("used"), values: history.disk_bytes }] },
      { name: "network", unit: "bytesPerSecond", series: traffic },
    ] as const;
  };
  return (
    <Card role="region" aria-label={t("history")}>
      <CardHeader title={t("history")} actions={<RangeControl value={range} onValueChange={setRange} />} />
      <QueryState query={query} loading={<Skeleton className="m-4 h-96" />}>
        {(history) => (
          <CardBody className="grid grid-cols-1 gap-4 lg:grid-cols-2">
            {listCharts(history).map(({ name, ...chart }) => (
              <div key={name}>
                <h3 className="mb-2 text-[13px] font-medium">{t(name)}</h3>
                <TimeSeriesChart
                  {...chart}
                  {...(usage?.[name] === null && { emptyText: t("disabled") })}
                  label={t(name)}
                  times={history.times}
                  height={140}
                />
              </div>
            ))}
          </CardBody>
        )}
      </QueryState>
    </Card>
  );
}
