import type uPlot from "uplot";
import type { Language } from "@/i18n";
import { readColor } from "@/lib/theme";
import { findIsolatedPoints, formatValue, getColorToken, listTicks, type Unit } from "./series";

const DAY_S = 86_400;

/** Everything about a plot that cannot change without drawing it anew. */
export interface PlotStyle {
  unit: Unit;
  language: Language;
  height: number;
  lines: readonly { color: number; dashed: boolean }[];
}

/** Build uPlot's options in the colors of the current theme. `onCursor` receives the index under the cursor. */
export function buildOptions(style: PlotStyle, width: number, onCursor: (index: number | null) => void): uPlot.Options {
  const { unit, language, height, lines } = style;
  const axis: uPlot.Axis = {
    stroke: readColor("muted"),
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };
  return {
    width,
    height,
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 7 } },
    scales: { y: { range: (_plot, _min, max) => [0, listTicks(max ?? 0, unit).at(-1) ?? 1] } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 70,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, stepS) => ticks.map((time) => formatTick(time, stepS, language)),
      },
      {
        ...axis,
        size: 66,
        grid: { stroke: readColor("line"), width: 1 },
        splits: (_plot, _axis, _min, max) => listTicks(max, unit),
        values: (_plot, ticks) => ticks.map((tick) => formatValue(tick, unit)),
      },
    ],
    series: [{}, ...lines.map((line) => buildLine(line, lines.length <= 2))],
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)] },
  };
}

function buildLine({ color, dashed }: PlotStyle["lines"][number], filled: boolean): uPlot.Series {
  const stroke = readColor(getColorToken(color));
  return {
    stroke,
    width: 1.5,
    dash: dashed ? [4, 3] : undefined,
    fill: filled && !dashed ? `color-mix(in srgb, ${stroke} 9%, transparent)` : undefined,
    points: { show: false, size: 4, fill: stroke, filter: (plot, index) => findIsolatedPoints(plot.data[index] ?? []) },
  };
}

function formatTick(timeS: number, stepS: number, language: Language): string {
  const format: Intl.DateTimeFormatOptions =
    stepS >= DAY_S
      ? { month: "short", day: "numeric" }
      : { hour: "2-digit", minute: "2-digit", hourCycle: "h23", weekday: stepS >= DAY_S / 2 ? "short" : undefined };
  return new Date(timeS * 1000).toLocaleString(language, format);
}
