import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "@/api/client";
import { getRefreshInterval, type UsageRange } from "@/components/chart/RangeControl";

const USAGE_INTERVAL_MS = 5000;

/** The host's hardware. It is polled for the free space of its file systems. */
export const hostQuery = queryOptions({
  queryKey: ["node", "host"],
  queryFn: () => unwrap(api.GET("/api/v1/host")),
  refetchInterval: 30_000,
});

/** The latest measurement of the host. */
export const usageQuery = queryOptions({
  queryKey: ["usage", "host"],
  queryFn: () => unwrap(api.GET("/api/v1/host/usage")),
  refetchInterval: USAGE_INTERVAL_MS,
});

/** The host's usage in a range. */
export function historyQuery(range: UsageRange) {
  return queryOptions({
    queryKey: ["usage", "host", range],
    queryFn: () => unwrap(api.GET("/api/v1/host/usage/history", { params: { query: { range } } })),
    refetchInterval: getRefreshInterval(range),
    placeholderData: keepPreviousData,
  });
}
