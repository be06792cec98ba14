import { useMemo } from "react";
import type { Schemas } from "@/api/client";
import { Card, CardHeader } from "@/components";
import { type ChartSeries, TimeSeriesChart } from "@/components/chart";
import { useT } from "./locales";
import { type Metric, selectLines } from "./selection";

/** Show the charts of all components, or of the replicas of `component`. */
export function HistoryCharts({ history, component }: { history: Schemas["UsageHistory"]; component: string }) {
  const t = useT();
  const charts = useMemo(() => {
    const select = (metric: Metric, key?: "received" | "sent" | "mean" | "p95"): ChartSeries[] =>
      selectLines(history.series, metric, component).map(({ name, ...line }) => ({
        ...line,
        label: key ? t(key, { name }) : name,
        dashed: key === "sent" || key === "p95",
      }));
    const byColor = (...lists: ChartSeries[][]) => lists.flat().sort((a, b) => (a.color ?? 0) - (b.color ?? 0));
    const network = byColor(select("received_bytes_per_s", "received"), select("sent_bytes_per_s", "sent"));
    const latency = byColor(select("mean_s", "mean"), select("p95_s", "p95"));
    const optional = (
      [
        { key: "gpu", unit: "gpus", series: select("gpu_millis"), empty: "notMeasured" },
        { key: "gpuMemory", unit: "bytes", series: select("gpu_memory_bytes"), empty: "notMeasured" },
        { key: "storage", unit: "bytes", series: select("storage_bytes"), empty: "notMeasured" },
      ] as const
    ).filter(({ series }) => series.length);
    return [
      { key: "cpu", unit: "millicores", series: select("cpu_millis"), empty: "notMeasured" },
      { key: "memory", unit: "bytes", series: select("memory_bytes"), empty: "notMeasured" },
      { key: "network", unit: "bytesPerSecond", series: network, empty: "noNetwork" },
      { key: "requests", unit: "perSecond", series: select("requests_per_s"), empty: "noRequests" },
      { key: "errors", unit: "fraction", series: select("error_share"), empty: "noRequests" },
      { key: "latency", unit: "seconds", series: latency, empty: "noRequests" },
      ...optional,
    ] as const;
  }, [history, component, t]);
  return (
    <div className="grid grid-cols-1 gap-4 lg:grid-cols-2 min-[112rem]:grid-cols-3">
      {charts.map(({ key, empty, ...chart }) => (
        <Card key={key}>
          <CardHeader title={t(key)} description={t(`${key}Hint`)} className="border-b-0 pt-3" />
          <div className="px-3 pt-1 pb-3">
            <TimeSeriesChart {...chart} label={t(key)} times={history.times} emptyText={t(empty)} height={160} />
          </div>
        </Card>
      ))}
    </div>
  );
}
