import { Ban, CircleCheck, CircleDashed, CircleMinus, CircleX, LoaderCircle, X } from "lucide-react";
import { useMemo, useState } from "react";
import { Button, Card, CardHeader, DescriptionList, EmptyState, IconButton, LoadingState } from "@/components";
import { cn } from "@/lib/cn";
import { formatDateTime, formatDuration } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { en } from "./locales/en";
import type { Plan, Progress } from "./queries";
import { useNodeTime } from "./time";
import { buildTimeline, chooseTicks, findBlocker, type TimelineRow } from "./timeline";

const ROW_HEIGHT = 32;
const FIRST_ROWS = 100;
const STATES = {
  running: { Icon: LoaderCircle, icon: "animate-spin text-info", bar: "animate-pulse bg-info" },
  succeeded: { Icon: CircleCheck, icon: "text-success", bar: "bg-emerald-500" },
  failed: { Icon: CircleX, icon: "text-danger", bar: "bg-red-500" },
  cancelled: { Icon: Ban, icon: "text-muted", bar: "bg-muted" },
  waiting: { Icon: CircleDashed, icon: "text-muted", bar: "" },
  skipped: { Icon: CircleMinus, icon: "text-muted", bar: "" },
};
const GRID = "grid grid-cols-[var(--label)_minmax(0,1fr)_var(--duration)] items-center";

interface TimelineCardProps {
  progress: Progress;
  plan: Plan | undefined;
}

/** Show when each step and operation ran, with a line from the operation that each one waited for. */
export function TimelineCard({ progress, plan }: TimelineCardProps) {
  const t = useT();
  const label = useRowLabel();
  const [selectedKey, select] = useQueryParam("operation");
  const [complete, setComplete] = useState(false);
  const running = progress.status === "running";
  const now = useNodeTime(running, 250);
  const rows = useMemo(() => buildTimeline(progress, plan?.operations ?? []), [progress, plan]);
  const byKey = useMemo(() => new Map(rows.map((row) => [row.key, row])), [rows]);
  const shown = rows.filter((row, index) => complete || index < FIRST_ROWS || row.step || row.state === "failed");
  const selected = byKey.get(selectedKey);

  const origin = rows[0]?.start ?? 0;
  const end = Math.max(running ? now : 0, origin + 1, ...rows.map((row) => row.end ?? row.start ?? 0));
  const toPercent = (time: number) => (Math.max(time - origin, 0) / (end - origin)) * 100;
  const ticks = chooseTicks((end - origin) / 1000).map((seconds) => ({
    seconds,
    x: `${toPercent(origin + seconds * 1000)}%`,
  }));
  const operations = rows.filter((row) => row.operation);
  const summary = { done: operations.filter((row) => row.state === "succeeded").length, count: operations.length };

  return (
    <Card role="region" aria-label={t("timeline.title")}>
      <CardHeader
        title={t("timeline.title")}
        actions={summary.count > 0 && <span className="text-xs text-muted">{t("timeline.summary", summary)}</span>}
      />
      {!rows.length && (running ? <LoadingState /> : <EmptyState title={t("timeline.empty")} />)}
      {rows.length > 0 && (
        <div className="pb-2 [--duration:4.5rem] [--label:11rem] sm:[--duration:5.5rem] sm:[--label:19rem]">
          <div aria-hidden className={cn(GRID, "h-7 text-[11px] text-muted tabular-nums")}>
            <div className="relative col-start-2 h-4">
              {ticks.map(({ seconds, x }, index) => (
                <span
                  key={seconds}
                  className={cn("absolute whitespace-nowrap", index % 2 && "max-sm:hidden")}
                  style={{ left: x }}
                >
                  {seconds ? formatDuration(seconds) : 0}
                </span>
              ))}
            </div>
          </div>
          <div className="relative">
            <div className="pointer-events-none absolute inset-y-0 right-(--duration) left-(--label)">
              <svg aria-hidden="true" className="size-full overflow-visible">
                {ticks.map(({ seconds, x }) => (
                  <line key={seconds} x1={x} x2={x} y2="100%" className="stroke-line" />
                ))}
                {shown.map((row, index) => {
                  const blocker = findBlocker(row, byKey);
                  const from = blocker ? shown.indexOf(blocker) : -1;
                  if (from < 0 || row.start === undefined) return null;
                  const [x, y] = [`${toPercent(blocker?.end ?? 0)}%`, (index + 0.5) * ROW_HEIGHT];
                  return (
                    <g key={row.key} className={row === selected ? "stroke-accent" : "stroke-muted/60"}>
                      <line x1={x} x2={x} y1={(from + 0.5) * ROW_HEIGHT} y2={y} />
                      <line x1={x} x2={`${toPercent(row.start)}%`} y1={y} y2={y} />
                    </g>
                  );
                })}
              </svg>
            </div>
            {shown.map((row) => {
              const { Icon, icon, bar } = STATES[row.state];
              const left = toPercent(row.start ?? 0);
              return (
                <button
                  key={row.key}
                  type="button"
                  data-state={row.state}
                  aria-pressed={row === selected}
                  onClick={() => select(row === selected ? "" : row.key)}
                  style={{ height: ROW_HEIGHT }}
                  className={cn(
                    GRID,
                    "w-full text-left text-[13px] -outline-offset-2 hover:bg-subtle aria-pressed:bg-accent-soft",
                    selected?.after.includes(row.key) && "bg-subtle",
                  )}
                >
                  <span
                    className={cn(
                      "flex min-w-0 items-center gap-2 pr-3",
                      row.step ? "pl-4 font-medium" : "pl-6 sm:pl-10",
                    )}
                  >
                    <Icon role="img" aria-label={t(`states.${row.state}`)} className={cn("size-4 shrink-0", icon)} />
                    <span className="truncate">{label(row)}</span>
                  </span>
                  <span className="relative flex h-full items-center">
                    {row.start === undefined ? (
                      <span className="truncate pl-2 text-xs text-muted">{t(`states.${row.state}`)}</span>
                    ) : (
                      <span
                        className={cn(
                          "absolute min-w-1 rounded-sm",
                          row.step ? "h-1.5" : "h-3.5",
                          bar,
                          row.step && row.state === "succeeded" && "bg-line-strong",
                        )}
                        style={{ left: `${left}%`, width: `${toPercent(row.end ?? end) - left}%` }}
                      />
                    )}
                  </span>
                  <span className="whitespace-nowrap pr-4 text-right text-xs text-muted tabular-nums">
                    {row.start !== undefined && formatDuration(((row.end ?? end) - row.start) / 1000)}
                  </span>
                </button>
              );
            })}
          </div>
          {shown.length < rows.length && (
            <Button size="sm" className="m-2 ml-4" onClick={() => setComplete(true)}>
              {t("timeline.showAll", { total: summary.count })}
            </Button>
          )}
        </div>
      )}
      {selected && <RowDetails row={selected} rows={byKey} origin={origin} onClose={() => select("")} />}
    </Card>
  );
}

interface RowDetailsProps {
  row: TimelineRow;
  rows: ReadonlyMap<string, TimelineRow>;
  origin: number;
  onClose: () => void;
}

function RowDetails({ row, rows, origin, onClose }: RowDetailsProps) {
  const t = useT();
  const label = useRowLabel();
  const { start, end, operation } = row;
  const dependencies = row.after.flatMap((key) => rows.get(key) ?? []).map(label);
  const items = [
    { label: t("status"), value: t(`states.${row.state}`) },
    { label: t("started"), value: start && `${formatDateTime(start)} (+${formatDuration((start - origin) / 1000)})` },
    { label: t("duration"), value: start && end && formatDuration((end - start) / 1000) },
    { label: t("timeline.instance"), value: operation?.instance },
    { label: t("provider"), value: operation?.provider_id },
    { label: t("reason"), value: row.reason },
    {
      label: t("timeline.after"),
      value: dependencies.slice(0, 10).join(", ") + (dependencies.length > 10 ? ", …" : ""),
    },
  ];
  return (
    <div role="status" className="sticky bottom-0 rounded-b-lg border-t bg-raised px-4 pt-2 pb-3 text-[13px]">
      <div className="mb-1 flex items-center justify-between">
        <h3 className="font-medium">{label(row)}</h3>
        <IconButton size="sm" label={t("timeline.close")} onClick={onClose}>
          <X />
        </IconButton>
      </div>
      <DescriptionList
        items={items.filter((item) => item.value)}
        className="gap-y-1 lg:grid-cols-[auto_minmax(0,1fr)_auto_minmax(0,1fr)]"
      />
    </div>
  );
}

function useRowLabel(): (row: TimelineRow) => string {
  const t = useT();
  return ({ step = "", operation }) => {
    if (!operation) return Object.hasOwn(en.steps, step) ? t(`steps.${step as keyof typeof en.steps}`) : step;
    // Instance names end with the revision and the replica.
    const replica = /-(r\d+-\d+)$/.exec(operation.instance)?.[1];
    const name = [operation.component || operation.provider_id, replica].filter(Boolean).join(" ");
    return t(`operations.${operation.kind}`, { name });
  };
}
