import type { operations } from "@/api/schema";
import { SegmentedControl } from "@/components";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";

/** A time range of the usage history. */
export type UsageRange = NonNullable<NonNullable<operations["getAppUsageHistory"]["parameters"]["query"]>["range"]>;

const RANGES: readonly UsageRange[] = ["15m", "1h", "6h", "24h", "7d", "30d"];
const DEFAULT_RANGE = "15m";

/** Keep the time range in the query string. */
export function useUsageRange(): [UsageRange, (range: UsageRange) => void] {
  const [value, setValue] = useQueryParam("range", DEFAULT_RANGE);
  return [RANGES.find((range) => range === value) ?? DEFAULT_RANGE, setValue];
}

/** Return how often a range is worth loading again, in milliseconds. */
export function getRefreshInterval(range: UsageRange): number {
  return range === "15m" || range === "1h" ? 10_000 : 60_000;
}

/** Show the choice of a time range. */
export function RangeControl({ value, onValueChange }: { value: UsageRange; onValueChange: (to: UsageRange) => void }) {
  const t = useT();
  const options = RANGES.map((range) => ({ value: range, label: t(`ranges.${range}`) }));
  return <SegmentedControl label={t("range")} value={value} onValueChange={onValueChange} options={options} />;
}
