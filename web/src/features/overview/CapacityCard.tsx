import { useQuery } from "@tanstack/react-query";
import { Server } from "lucide-react";
import { Link } from "react-router";
import type { Schemas } from "@/api/client";
import { Card, CardBody, CardHeader, EmptyState, Meter, QueryState } from "@/components";
import { formatBytes, formatCores, formatNumber, formatPercent } from "@/lib/format";
import { useT } from "./locales";
import { providersQuery } from "./queries";
import { type ResourceName, sumCapacity } from "./summary";

const FORMATS: Record<ResourceName, (amount: number) => string> = {
  cpu_millis: (millis) => formatCores(millis / 1000),
  memory_bytes: formatBytes,
  storage_bytes: formatBytes,
  gpu_millis: (millis) => formatNumber(millis / 1000, 2),
};

/** Show the used and reserved share of each resource, summed over the active providers. */
export function CapacityCard() {
  const t = useT();
  const query = useQuery(providersQuery);
  const link = (
    <Link to="/providers" className="link text-[13px]">
      {t("capacity.link")}
    </Link>
  );
  return (
    <Card role="region" aria-label={t("capacity.title")}>
      <CardHeader title={t("capacity.title")} actions={link} />
      <QueryState query={query}>
        {(providers) =>
          providers.some((provider) => provider.status === "active") ? (
            <CardBody className="grid gap-x-6 gap-y-5 sm:auto-cols-fr sm:grid-flow-col">
              {(Object.keys(FORMATS) as ResourceName[]).map((resource) => (
                <Gauge key={resource} providers={providers} resource={resource} />
              ))}
            </CardBody>
          ) : (
            <EmptyState icon={Server} title={t("capacity.empty")} description={t("capacity.emptyHint")} />
          )
        }
      </QueryState>
    </Card>
  );
}

function Gauge({ providers, resource }: { providers: Schemas["ProviderState"][]; resource: ResourceName }) {
  const t = useT();
  const { total, used, reserved } = sumCapacity(providers, resource);
  const format = FORMATS[resource];
  const label = t(`capacity.${resource}`);
  if (total === 0) return null;
  return (
    <div className="flex min-w-0 flex-col gap-2">
      <div className="flex items-baseline justify-between gap-2">
        <span className="text-[13px] font-medium text-muted">{label}</span>
        <span className="text-lg font-semibold tabular-nums">{formatPercent(used / total)}</span>
      </div>
      <Meter label={label} value={used} max={total} />
      <div className="text-xs leading-5 text-muted tabular-nums">
        <p>{t("capacity.used", { used: format(used), total: format(total) })}</p>
        {reserved > 0 && <p>{t("capacity.reserved", { reserved: format(reserved) })}</p>}
      </div>
    </div>
  );
}
