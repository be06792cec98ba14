import { useQuery } from "@tanstack/react-query";
import { ChartLine } from "lucide-react";
import { api, unwrap } from "@/api/client";
import { Card, CopyCliCommand, EmptyState, Page, QueryState, Select, Skeleton } from "@/components";
import { getRefreshInterval, RangeControl, useUsageRange } from "@/components/chart";
import { isActive } from "@/features/app/lifecycle";
import { useApp } from "@/features/app/queries";
import { useQueryParam } from "@/lib/hooks";
import { AvailabilityCard } from "./AvailabilityCard";
import { InstanceTable, UsageTiles } from "./CurrentUsage";
import { HistoryCharts } from "./HistoryCharts";
import { useT } from "./locales";

const CURRENT_INTERVAL_MS = 10_000;

/** Show an application's current usage, its history by component or replica, its availability and instances. */
export default function MetricsTab() {
  const t = useT();
  const app = useApp();
  const [range, setRange] = useUsageRange();
  const [requested, setComponent] = useQueryParam("component");
  const component = app.components.some(({ name }) => name === requested) ? requested : "";
  const by = component ? "replica" : "component";
  const path = { app: app.name };
  const current = useQuery({
    queryKey: ["app", app.name, "usage"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/usage", { params: { path } })),
    refetchInterval: CURRENT_INTERVAL_MS,
  });
  const history = useQuery({
    queryKey: ["usage", "app", app.name, by, range],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/usage/history", { params: { path, query: { range, by } } })),
    refetchInterval: getRefreshInterval(range),
    placeholderData: (data, previous) => (previous?.queryKey[2] === app.name ? data : undefined),
  });
  return (
    <Page>
      <div className="flex flex-wrap items-center gap-2">
        <Select
          aria-label={t("component")}
          className="w-44"
          value={component}
          onChange={(event) => setComponent(event.target.value)}
        >
          <option value="">{t("allComponents")}</option>
          {app.components.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </Select>
        <CopyCliCommand args={["apps", "metrics", app.name, "--since", range]} className="mr-auto" />
        <RangeControl value={range} onValueChange={setRange} />
      </div>
      <QueryState query={current} loading={<Skeleton className="h-28" />}>
        {(usage) => <UsageTiles usage={usage} component={component} />}
      </QueryState>
      <QueryState query={history} loading={<Skeleton className="h-72" />}>
        {(data) =>
          data.series.length ? (
            <HistoryCharts history={data} component={component} />
          ) : (
            <Card>
              <EmptyState
                icon={ChartLine}
                title={t("emptyTitle")}
                description={t(isActive(app) ? "emptyRunning" : "emptyStopped")}
              />
            </Card>
          )
        }
      </QueryState>
      <AvailabilityCard app={app.name} />
      {current.data && <InstanceTable usage={current.data} component={component} />}
    </Page>
  );
}
