import { useLanguage } from "@/i18n";
import { formatDuration } from "@/lib/format";
import type { Deployment } from "./queries";
import { useNodeTime } from "./time";

/** Show how long a deployment took, or has taken so far. */
export function Duration({ deployment: { started_at, finished_at } }: { deployment: Deployment }) {
  const now = useNodeTime(!finished_at);
  const seconds = ((finished_at ? Date.parse(finished_at) : now) - Date.parse(started_at)) / 1000;
  return <span className="whitespace-nowrap tabular-nums">{formatDuration(seconds, useLanguage())}</span>;
}
