import { type KeyboardEvent, useId, useMemo, useState } from "react";
import type uPlot from "uplot";
import { useLanguage } from "@/i18n";
import { cn } from "@/lib/cn";
import { formatDateTime } from "@/lib/format";
import { useT } from "./locales";
import { type ChartSeries, formatValue, getColorToken, summarizeValues, type Unit } from "./series";
import { type Cursor, usePlot } from "./usePlot";

const MAX_TOOLTIP_ROWS = 10;

export interface TimeSeriesChartProps {
  /** Accessible name. */
  label: string;
  /** Unix times in seconds, ascending. */
  times: readonly number[];
  series: readonly ChartSeries[];
  unit: Unit;
  /** Height of the plot in pixels, without the legend. */
  height?: number;
  /** Shown if no series has a value. */
  emptyText?: string;
}

type Line = ChartSeries & { color: number };

/** Show lines over time, with a tooltip, a legend that hides series, and a text summary for screen readers. */
export function TimeSeriesChart({ series, height = 180, emptyText, ...props }: TimeSeriesChartProps) {
  const t = useT();
  const lines = useMemo(
    () => series.map((each, color) => ({ color, ...each })).filter((each) => summarizeValues(each.values)),
    [series],
  );
  if (lines.length) return <Plot lines={lines} height={height} {...props} />;
  return (
    <figure
      aria-label={props.label}
      className="grid place-items-center rounded-md border border-dashed px-6 text-center text-[13px] text-muted"
      style={{ height: height + 28 }}
    >
      {emptyText ?? t("empty")}
    </figure>
  );
}

interface PlotProps extends Pick<TimeSeriesChartProps, "label" | "times" | "unit"> {
  lines: readonly Line[];
  height: number;
}

function Plot({ label, times, lines, unit, height }: PlotProps) {
  const t = useT();
  const summaryId = useId();
  const [hidden, setHidden] = useState<readonly string[]>([]);
  const shown = useMemo(() => lines.filter((line) => !hidden.includes(line.label)), [lines, hidden]);
  const data = useMemo(() => [times, ...shown.map((line) => line.values)] as uPlot.AlignedData, [times, shown]);
  const styles = shown.map(({ color, dashed = false }) => ({ color, dashed }));
  const { ref, cursor, moveCursor } = usePlot({ unit, height, language: useLanguage(), lines: styles }, data);

  function onKeyDown(event: KeyboardEvent) {
    const last = times.length - 1;
    const from = cursor?.index ?? last + 1;
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: last }[event.key];
    if (event.key === "Escape") moveCursor(null);
    if (to === undefined) return;
    event.preventDefault();
    moveCursor(Math.min(Math.max(to, 0), last));
  }

  function summarize(line: Line): string {
    const figures = Object.entries(summarizeValues(line.values) ?? {});
    const formatted = Object.fromEntries(figures.map(([key, value]) => [key, formatValue(value, unit)]));
    return t("summary", { name: line.label, ...formatted });
  }

  return (
    <figure aria-label={label} className="relative min-w-0">
      <div
        ref={ref}
        role="img"
        tabIndex={0}
        aria-label={label}
        aria-describedby={summaryId}
        className="overflow-hidden rounded-sm [&_.u-cursor-x]:border-line-strong!"
        style={{ height }}
        onKeyDown={onKeyDown}
        onBlur={() => moveCursor(null)}
      />
      <p id={summaryId} className="sr-only">
        {[...lines.map(summarize), t("keys")].join(" ")}
      </p>
      <div role="status">{cursor && <CursorValues cursor={cursor} times={times} lines={shown} unit={unit} />}</div>
      <div className="mt-1 flex max-h-24 flex-wrap gap-x-1 overflow-y-auto">
        {lines.map((line) => {
          const isShown = shown.includes(line);
          return (
            <button
              key={line.label}
              type="button"
              aria-pressed={isShown}
              className="inline-flex h-6 max-w-full items-center gap-1.5 rounded-md px-1.5 text-xs text-muted -outline-offset-2 hover:bg-subtle"
              onClick={() => setHidden(isShown ? [...hidden, line.label] : hidden.filter((x) => x !== line.label))}
            >
              <Swatch line={line} className={cn(!isShown && "opacity-30")} />
              <span className={cn("truncate", !isShown && "line-through")}>{line.label}</span>
              <span className={cn("whitespace-nowrap tabular-nums", isShown && "font-medium text-fg")}>
                {formatValue(summarizeValues(line.values)?.latest, unit)}
              </span>
            </button>
          );
        })}
      </div>
    </figure>
  );
}

function CursorValues({
  cursor,
  times,
  lines,
  unit,
}: { cursor: Cursor } & Pick<PlotProps, "times" | "lines" | "unit">) {
  const getValue = (line: Line) => line.values[cursor.index];
  const highest = [...lines].sort((a, b) => (getValue(b) ?? -1) - (getValue(a) ?? -1)).slice(0, MAX_TOOLTIP_ROWS);
  return (
    <div
      className={cn(
        "pointer-events-none absolute top-1 z-10 w-max max-w-56 rounded-md border bg-raised px-2.5 py-1.5 text-xs shadow-md",
        cursor.isInRightHalf ? "-ml-3 -translate-x-full" : "ml-3",
      )}
      style={{ left: cursor.left }}
    >
      <div className="mb-1 text-muted">{formatDateTime((times[cursor.index] ?? 0) * 1000)}</div>
      {highest.map((line) => (
        <div key={line.label} className="flex h-5 items-center gap-1.5">
          <Swatch line={line} />
          <span className="truncate">{line.label}</span>
          <span className="ml-auto whitespace-nowrap pl-3 font-medium tabular-nums">
            {formatValue(getValue(line), unit)}
          </span>
        </div>
      ))}
    </div>
  );
}

function Swatch({ line, className }: { line: Line; className?: string }) {
  return (
    <span
      aria-hidden
      className={cn("w-3 shrink-0 border-t-2", line.dashed && "border-dotted", className)}
      style={{ borderColor: `var(--color-${getColorToken(line.color)})` }}
    />
  );
}
