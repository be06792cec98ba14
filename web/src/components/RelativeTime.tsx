import { useLanguage } from "@/i18n";
import { cn } from "@/lib/cn";
import { formatDateTime, formatRelativeTime } from "@/lib/format";
import { useNow } from "@/lib/hooks";

/** Show how long ago `time` was, with the exact time on hover. */
export function RelativeTime({ time, className }: { time: string | number | null | undefined; className?: string }) {
  const language = useLanguage();
  const now = useNow(10_000);
  if (!time) return <span className={className}>—</span>;
  return (
    <time
      dateTime={new Date(time).toISOString()}
      title={formatDateTime(time, language)}
      className={cn("whitespace-nowrap", className)}
    >
      {formatRelativeTime(time, now, language)}
    </time>
  );
}
