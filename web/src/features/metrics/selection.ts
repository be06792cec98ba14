import type { Schemas } from "@/api/client";

export type Metric = keyof Schemas["Usage"];
type Series = Schemas["UsageSeries"];

/** The values of one metric of a component or a replica, with a color that it keeps in every chart. */
export interface MetricLine {
  name: string;
  color: number;
  values: readonly (number | null)[];
}

/** Return the lines of a metric: one for each series of `component`, or of all components if it is empty. */
export function selectLines(series: readonly Series[], metric: Metric, component: string): MetricLine[] {
  return series
    .filter(({ name }) => !component || name === component)
    .flatMap((each, index) => {
      const values = each[metric];
      const name = each.replica === null ? each.name : `${each.name}-${each.replica}`;
      return values ? [{ name, values, color: each.replica ?? index }] : [];
    });
}

/** Add up the values that are known, or return `null` if none is. */
export function sumKnown(values: readonly (number | null | undefined)[]): number | null {
  const known = values.filter((value) => typeof value === "number");
  return known.length ? known.reduce((sum, value) => sum + value, 0) : null;
}
