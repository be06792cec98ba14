import { useQuery } from "@tanstack/react-query";
import { nodeQuery } from "@/api/queries";
import { useNow } from "@/lib/hooks";

const IDLE_INTERVAL_MS = 3_600_000;

/** Return the node's time in milliseconds, which may differ from the browser's. It advances while `ticking`. */
export function useNodeTime(ticking: boolean, intervalMs = 1000): number {
  const { data, dataUpdatedAt } = useQuery(nodeQuery);
  return useNow(ticking ? intervalMs : IDLE_INTERVAL_MS) + (data ? Date.parse(data.time) - dataUpdatedAt : 0);
}
