import { useQuery } from "@tanstack/react-query";
import { CircleCheck, Gpu, Lock, TriangleAlert } from "lucide-react";
import { Link } from "react-router";
import type { Schemas } from "@/api/client";
import {
  Alert,
  Badge,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  InlineCode,
  LoadingState,
  Meter,
  Page,
  PageHeader,
  PageLink,
  QueryState,
  StatGrid,
  StatTile,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { getWorkloadPath } from "@/features/tasks/tasks";
import { formatBytes, formatNumber, formatPercent } from "@/lib/format";
import { useT } from "./locales";
import { NewClaimButton } from "./NewClaimButton";
import { devicesQuery } from "./queries";

type DeviceStatus = Schemas["DeviceStatus"];

/** Show the GPUs and other devices of each node, with their health and what holds them. */
export default function DevicesPage() {
  const t = useT();
  const query = useQuery(devicesQuery);
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={<NewClaimButton variant="primary" />} />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {({ devices, counted }) =>
          devices.length || counted.length ? (
            <>
              <DeviceTiles devices={devices} counted={counted} />
              <Alert title={t("devices.notEnforced")} action={<CopyCliCommand compact args={["providers", "gpus"]} />}>
                {t("devices.notEnforcedHint")}
              </Alert>
              {[...new Set(devices.map(({ provider_id }) => provider_id))].map((id) => (
                <ProviderCard key={id} devices={devices.filter(({ provider_id }) => provider_id === id)} />
              ))}
              {counted.map((cluster) => (
                <ClusterCard key={cluster.provider_id} cluster={cluster} />
              ))}
            </>
          ) : (
            <Card>
              <EmptyState
                icon={Gpu}
                title={t("devices.empty")}
                action={<PageLink to="/providers">{t("devices.emptyAction")}</PageLink>}
                description={<InlineCode text={t("devices.emptyHint")} />}
              />
            </Card>
          )
        }
      </QueryState>
    </Page>
  );
}

function DeviceTiles({ devices, counted }: Schemas["DeviceList"]) {
  const t = useT();
  const gpus = devices.filter(({ device }) => device.kind === "gpu");
  const sum = (millis: number[]) => formatNumber(millis.reduce((total, each) => total + each, 0) / 1000, 3);
  const free = [...gpus.filter(({ is_lent }) => is_lent), ...counted].map(({ free_millis }) => free_millis);
  const granted = [
    ...gpus.map(({ granted_millis }) => granted_millis),
    // A cluster that is not active has nothing free, whatever it has granted.
    ...counted.map((each) => (each.provider_status === "active" ? each.total_millis - each.free_millis : 0)),
  ];
  const others = devices.length - gpus.length;
  const unhealthy = devices.filter(({ device }) => device.health !== "healthy").length;
  return (
    <StatGrid>
      <StatTile
        icon={Gpu}
        label={t("title")}
        value={sum([1000 * gpus.length, ...counted.map(({ total_millis }) => total_millis)])}
        hint={others > 0 && t("devices.others", { count: others })}
      />
      <StatTile icon={CircleCheck} tone="success" label={t("devices.freeGpus")} value={sum(free)} />
      <StatTile icon={Lock} tone="info" label={t("devices.grantedGpus")} value={sum(granted)} />
      <StatTile
        icon={TriangleAlert}
        tone={unhealthy ? "danger" : "neutral"}
        label={t("devices.unhealthy")}
        value={unhealthy}
      />
    </StatGrid>
  );
}

function ProviderCard({ devices }: { devices: readonly DeviceStatus[] }) {
  const t = useT();
  if (!devices[0]) return null;
  const { node, provider_id, provider_status, is_peer } = devices[0];
  return (
    <Card>
      <CardHeader
        title={node || provider_id}
        description={[provider_id, is_peer && t("devices.peerHint")].filter(Boolean).join(" · ")}
        actions={<StatusBadge status={provider_status} />}
      />
      <Table stacked label={t("devices.of", { name: provider_id })} className="sm:min-w-3xl sm:table-fixed">
        <thead>
          <tr>
            <Th className="w-1/4">{t("devices.device")}</Th>
            <Th className="w-24">{t("devices.memory")}</Th>
            <Th>{t("devices.health")}</Th>
            <Th className="w-36">{t("devices.utilization")}</Th>
            <Th className="w-36">{t("devices.granted")}</Th>
            <Th className="w-1/5">{t("devices.holders")}</Th>
          </tr>
        </thead>
        <tbody>
          {devices.map((status) => (
            <DeviceRow key={status.device.id} status={status} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

function DeviceRow({ status: { device, is_lent, granted_millis, holders } }: { status: DeviceStatus }) {
  const t = useT();
  return (
    <tr data-device={device.id}>
      <Td>
        <div className="flex flex-wrap items-center gap-x-2 font-medium wrap-anywhere">
          {device.model || device.id}
          {device.kind !== "gpu" && <Badge>{device.kind}</Badge>}
          {device.parent_id && <Badge title={device.parent_id}>MIG</Badge>}
          {!is_lent && <Badge tone="warning">{t("devices.notLent")}</Badge>}
        </div>
        <code className="text-xs text-muted wrap-anywhere">{device.id}</code>
      </Td>
      <Td>{device.memory_bytes > 0 && formatBytes(device.memory_bytes)}</Td>
      <Td>
        <StatusBadge status={device.health} />
        {device.problem && <p className="mt-1 text-xs text-muted wrap-anywhere">{device.problem}</p>}
      </Td>
      <Td className="max-sm:basis-full">
        {device.utilization === null ? (
          <span className="text-xs text-muted">
            <span className="sm:hidden">{t("devices.utilization")} · </span>
            {t("devices.unmeasured")}
          </span>
        ) : (
          <ShareMeter label={t("devices.utilization")} fraction={device.utilization} />
        )}
      </Td>
      <Td className="max-sm:basis-full">
        <ShareMeter label={t("devices.granted")} fraction={granted_millis / 1000} />
      </Td>
      <Td className="text-[13px]">
        {holders.map((holder, index) => (
          <Holder key={index} holder={holder} />
        ))}
      </Td>
    </tr>
  );
}

function ShareMeter({ label, fraction }: { label: string; fraction: number }) {
  return (
    <div className="flex items-center gap-2 text-xs">
      <span className="w-16 text-muted sm:hidden">{label}</span>
      <Meter label={label} value={fraction} tone="accent" className="flex-1" />
      <span className="w-9 text-right">{formatPercent(fraction)}</span>
    </div>
  );
}

function Holder({ holder: { kind, id, name, millis } }: { holder: Schemas["DeviceHolder"] }) {
  const t = useT();
  return (
    <p className="wrap-anywhere">
      <span className="text-muted">{t(`holders.${kind}`)}</span>{" "}
      {kind === "peer" ? (
        name
      ) : (
        <Link to={getWorkloadPath(kind, id)} className="link underline">
          {kind === "application" ? `${id}/${name}` : name || id}
        </Link>
      )}
      {millis < 1000 && ` (${millis / 1000})`}
    </p>
  );
}

function ClusterCard({ cluster }: { cluster: Schemas["CountedGpus"] }) {
  const t = useT();
  const amounts = { free: formatNumber(cluster.free_millis / 1000), total: formatNumber(cluster.total_millis / 1000) };
  return (
    <Card>
      <CardHeader
        title={cluster.provider_id}
        description={t("devices.counted", amounts)}
        actions={<StatusBadge status={cluster.provider_status} />}
        className="border-b-0"
      />
    </Card>
  );
}
