import { useQuery } from "@tanstack/react-query";
import { api, type Schemas, unwrap } from "@/api/client";
import { Card, CardBody, CardHeader, CopyCliCommand, QueryState, Select, Skeleton } from "@/components";
import { cn } from "@/lib/cn";
import { formatDateTime, formatDuration, formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { formatRatio, getPeriodState, type Period, type PeriodState } from "./availability";
import { useT } from "./locales";

const WINDOWS = ["1h", "24h", "7d", "30d"] as const;
const REFRESH_INTERVAL_MS = 15_000;
const STATE_CLASSES: Record<PeriodState, string> = {
  up: "bg-success",
  degraded: "bg-warning",
  down: "bg-danger",
  unobserved: "border border-dashed border-line-strong",
  stopped: "bg-muted/40",
};

/** Show an application's availability by time and by requests in a selectable window. */
export function AvailabilityCard({ app }: { app: string }) {
  const t = useT();
  const [requested, setWindow] = useQueryParam("window", "24h");
  const window = WINDOWS.find((each) => each === requested) ?? "24h";
  const query = useQuery({
    queryKey: ["availability", app, window],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/availability", { params: { path: { app }, query: { window } } })),
    refetchInterval: REFRESH_INTERVAL_MS,
  });
  return (
    <Card role="region" aria-label={t("availability.title")}>
      <CardHeader
        title={t("availability.title")}
        actions={
          <>
            <CopyCliCommand args={["apps", "availability", app, "--since", window]} />
            <Select
              aria-label={t("availability.window")}
              className="w-40"
              value={window}
              onChange={(event) => setWindow(event.target.value)}
            >
              {WINDOWS.map((each) => (
                <option key={each} value={each}>
                  {t(`availability.windows.${each}`)}
                </option>
              ))}
            </Select>
          </>
        }
      />
      <CardBody className="flex flex-col gap-4">
        <QueryState query={query} loading={<Skeleton className="h-32" />}>
          {(report) => (
            <>
              <Figures report={report} />
              <Periods report={report} />
            </>
          )}
        </QueryState>
      </CardBody>
    </Card>
  );
}

function Figures({ report }: { report: Period }) {
  const t = useT();
  const counts = { failed: formatNumber(report.failed_requests), total: formatNumber(report.requests) };
  const figures = [
    {
      label: t("availability.byTime"),
      value: formatRatio(report.by_time),
      hint: t("availability.downtime", { down: formatDuration(report.down_s) }),
    },
    {
      label: t("availability.byRequests"),
      value: formatRatio(report.by_requests),
      hint: t("availability.failed", counts),
    },
    {
      label: t("availability.states.unobserved"),
      value: formatDuration(report.unobserved_s),
      hint: t("availability.worstCase", { ratio: formatRatio(report.worst_case_by_time) }),
    },
  ];
  return (
    <dl className="grid gap-4 sm:grid-cols-3">
      {figures.map(({ label, value, hint }) => (
        <div key={label}>
          <dt className="text-[13px] font-medium text-muted">{label}</dt>
          <dd className="text-2xl font-semibold tracking-tight tabular-nums">{value}</dd>
          <dd className="text-xs text-muted">{hint}</dd>
        </div>
      ))}
    </dl>
  );
}

function Periods({ report }: { report: Schemas["AvailabilityReport"] }) {
  const t = useT();
  const describe = (period: Period) =>
    t("availability.period", {
      since: formatDateTime(period.since),
      state: t(`availability.states.${getPeriodState(period)}`),
      time: formatRatio(period.by_time),
      requests: formatRatio(period.by_requests),
    });
  return (
    <div className="flex flex-col gap-2">
      <div className="flex h-8 gap-px sm:gap-0.5">
        {report.periods.map((period) => (
          <span
            key={period.since}
            role="img"
            aria-label={describe(period)}
            title={describe(period)}
            className={cn("min-w-0 flex-1 rounded-xs", STATE_CLASSES[getPeriodState(period)])}
          />
        ))}
      </div>
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1 text-xs text-muted">
        <span className="mr-auto">{t("availability.since", { since: formatDateTime(report.since) })}</span>
        {(Object.keys(STATE_CLASSES) as PeriodState[]).map((state) => (
          <span key={state} className="flex items-center gap-1.5">
            <span aria-hidden className={cn("size-2.5 rounded-xs", STATE_CLASSES[state])} />
            {t(`availability.states.${state}`)}
          </span>
        ))}
      </div>
    </div>
  );
}
