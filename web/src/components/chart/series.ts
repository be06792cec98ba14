import { formatBytes, formatNumber } from "@/lib/format";

/** One line of a chart. `values` has an entry for each of the chart's times; `null` is a gap. */
export interface ChartSeries {
  /** Unique within the chart. */
  label: string;
  values: readonly (number | null)[];
  /** Index into the chart palette, which repeats. By default, the position of the series. */
  color?: number;
  dashed?: boolean;
}

/** How values are formatted, and the least that the y-axis shows, so that noise does not fill the chart. */
export const UNITS = {
  millicores: { format: (value: number) => formatNumber(value / 1000, value < 1000 ? 3 : 2), minimumTop: 10 },
  gpus: { format: (value: number) => `${formatNumber(value / 10, 0)}%`, minimumTop: 1000 },
  bytes: { format: formatBytes, minimumTop: 1024 ** 2 },
  bytesPerSecond: { format: (value: number) => `${formatBytes(value)}/s`, minimumTop: 1024 },
  perSecond: { format: (value: number) => `${formatNumber(value, value < 10 ? 2 : 1)}/s`, minimumTop: 1 },
  fraction: { format: (value: number) => `${formatNumber(value * 100, value < 0.1 ? 2 : 1)}%`, minimumTop: 0.01 },
  seconds: {
    format: (value: number) => (value < 1 ? `${formatNumber(value * 1000)} ms` : `${formatNumber(value, 2)} s`),
    minimumTop: 0.01,
  },
};

export type Unit = keyof typeof UNITS;

const PALETTE_SIZE = 6;

/** Format a value, or return a dash if it was not measured. */
export function formatValue(value: number | null | undefined, unit: Unit): string {
  return value === null || value === undefined ? "—" : UNITS[unit].format(value);
}

/** Return the color token of a palette index. */
export function getColorToken(index: number): string {
  return `chart-${(index % PALETTE_SIZE) + 1}`;
}

/** Return the latest, lowest and highest value, or `null` if there are only gaps. */
export function summarizeValues(values: ChartSeries["values"]): { latest: number; min: number; max: number } | null {
  const known = values.filter((value) => value !== null);
  const latest = known.at(-1);
  return latest === undefined ? null : { latest, min: Math.min(...known), max: Math.max(...known) };
}

/** Return the indexes of values between two gaps, which a line alone would not show. */
export function findIsolatedPoints(values: ArrayLike<number | null | undefined>): number[] {
  const isKnown = (index: number) => typeof values[index] === "number";
  return [...Array(values.length).keys()].filter((i) => isKnown(i) && !isKnown(i - 1) && !isKnown(i + 1));
}

/** Return round y-axis ticks from zero to at least `highest`: powers of two for bytes, else 1, 2 or 5 times 10ⁿ. */
export function listTicks(highest: number, unit: Unit): number[] {
  const top = Math.max(highest, UNITS[unit].minimumTop);
  const rough = top / 5;
  const magnitude = 10 ** Math.floor(Math.log10(rough));
  const step = unit.startsWith("bytes")
    ? 2 ** Math.ceil(Math.log2(rough))
    : ([1, 2, 5].find((factor) => factor * magnitude >= rough) ?? 10) * magnitude;
  return [...Array(Math.ceil(top / step) + 1).keys()].map((count) => count * step);
}
