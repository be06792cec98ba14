import { useQuery } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { QueryState, Skeleton } from "@/components";
import { useT } from "./locales";
import { getRefreshInterval, RangeControl, useUsageRange } from "./RangeControl";
import { TimeSeriesChart } from "./TimeSeriesChart";

type Metric = keyof Schemas["Usage"];

/** Show a provider's usage history with a choice of range. It fits a card or a dialog. */
export function ProviderUsageChart({ providerId }: { providerId: string }) {
  const [range, setRange] = useUsageRange();
  const query = useQuery({
    queryKey: ["usage", "provider", providerId, range],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/providers/{provider_id}/usage/history", {
          params: { path: { provider_id: providerId }, query: { range } },
        }),
      ),
    refetchInterval: getRefreshInterval(range),
    placeholderData: (data, previous) => (previous?.queryKey[2] === providerId ? data : undefined),
  });
  return (
    <div className="@container flex min-w-0 flex-col gap-4">
      <RangeControl value={range} onValueChange={setRange} />
      <QueryState query={query} loading={<Skeleton className="h-48" />}>
        {(history) => <Charts history={history} />}
      </QueryState>
    </div>
  );
}

function Charts({ history }: { history: Schemas["UsageHistory"] }) {
  const t = useT();
  const getValues = (name: string, metric: Metric) =>
    history.series.find((series) => series.name === name)?.[metric] ?? [];
  const compare = (metric: Metric) =>
    (["applications", "machine"] as const).map((name) => ({ label: t(name), values: getValues(name, metric) }));
  const network = [
    { label: t("received"), values: getValues("applications", "received_bytes_per_s") },
    { label: t("sent"), values: getValues("applications", "sent_bytes_per_s"), color: 2 },
  ];
  const charts = [
    { label: t("cpu"), unit: "millicores", series: compare("cpu_millis") },
    { label: t("memory"), unit: "bytes", series: compare("memory_bytes") },
    { label: t("network"), unit: "bytesPerSecond", series: network },
  ] as const;
  const optional = (
    [
      { label: t("gpu"), unit: "gpus", series: compare("gpu_millis") },
      { label: t("gpuMemory"), unit: "bytes", series: compare("gpu_memory_bytes") },
      { label: t("storage"), unit: "bytes", series: compare("storage_bytes") },
    ] as const
  ).filter(({ series }) => series.some(({ values }) => values.length));
  return (
    <div className="grid grid-cols-1 gap-4 @4xl:grid-cols-3">
      {[...charts, ...optional].map((chart) => (
        <div key={chart.label}>
          <p className="mb-2 text-[13px] font-medium">{chart.label}</p>
          <TimeSeriesChart {...chart} times={history.times} height={140} />
        </div>
      ))}
    </div>
  );
}
