import { memo } from "react";
import { cn } from "@/lib/cn";
import { formatNumber } from "@/lib/format";
import { ExternalLink } from "../ExternalLink";
import type { Color, Style } from "./ansi";
import { getReplicaName, type LogLine } from "./lines";
import { useT } from "./locales";
import { splitSegments } from "./search";

const COLOR_CLASSES: Record<Color, string> = {
  black: "text-muted",
  red: "text-danger",
  green: "text-success",
  yellow: "text-warning",
  blue: "text-info",
  magenta: "text-fuchsia-800 dark:text-fuchsia-300",
  cyan: "text-cyan-800 dark:text-cyan-300",
  white: "text-fg",
};
const SOURCE_COLORS = ["blue", "magenta", "green", "yellow", "cyan"] as const;
const TIME = new Intl.DateTimeFormat("en", {
  hourCycle: "h23",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  fractionalSecondDigits: 3,
});
const DATE = new Intl.DateTimeFormat("en-CA", { month: "2-digit", day: "2-digit" });
const MAX_AGE_WITHOUT_DATE_MS = 12 * 3600 * 1000;
// Room for the revision and the replica, as in "-r12-0".
const REPLICA_SUFFIX_LENGTH = 6;

interface LogRowProps {
  line: LogLine;
  pattern: RegExp | null;
  /** Whether the line is the selected match. */
  current: boolean;
  timestamps: boolean;
  wrap: boolean;
  /** The components, whose order selects their colors. A line names its replica, or one of several components. */
  sources: readonly string[];
}

/** Show one line with its styles and highlighted matches. */
export const LogRow = memo(function LogRow({ line, pattern, current, timestamps, wrap, sources }: LogRowProps) {
  const t = useT();
  const color = SOURCE_COLORS[sources.indexOf(line.component ?? "") % SOURCE_COLORS.length];
  const replica = getReplicaName(line);
  const width = Math.min(Math.max(0, ...sources.map((name) => name.length)), 16);
  const hasReplicas = line.instance !== undefined && sources.length > 0;
  return (
    <div
      data-stream={line.stream}
      aria-current={current || undefined}
      className={cn(
        "flex min-h-5 gap-x-3 border-l-2 border-transparent pr-4 pl-3.5 hover:bg-subtle",
        line.stream === "stderr" && "border-danger/60",
        current && "bg-accent-soft",
        wrap && "max-sm:flex-wrap",
      )}
    >
      {timestamps && line.time !== undefined && (
        <span title={new Date(line.time / 1000).toISOString()} className="shrink-0 text-muted">
          {Date.now() - line.time / 1000 > MAX_AGE_WITHOUT_DATE_MS && `${DATE.format(line.time / 1000)} `}
          {TIME.format(line.time / 1000)}
        </span>
      )}
      {(hasReplicas || sources.length > 1) && (
        <span
          title={line.instance}
          style={{ minWidth: `${width + (hasReplicas ? REPLICA_SUFFIX_LENGTH : 0) + 0.1}ch` }}
          className={cn("max-w-64 shrink-0 truncate", COLOR_CLASSES[color ?? "black"])}
        >
          {replica ?? line.component}
        </span>
      )}
      {line.traceUrl && (
        <ExternalLink href={line.traceUrl} className="shrink-0 select-none self-start">
          {t("trace")}
        </ExternalLink>
      )}
      {/* Clipped, so that stacked combining characters can't draw over other lines. */}
      <span className={cn("overflow-y-clip", wrap ? "min-w-0 whitespace-pre-wrap wrap-anywhere" : "whitespace-pre")}>
        {splitSegments(line, pattern).map(({ start, text, style, matched }) =>
          matched ? (
            <mark key={start} className={cn("rounded-xs text-black", current ? "bg-orange-400" : "bg-yellow-300")}>
              {text}
            </mark>
          ) : (
            <span key={start} className={getStyleClasses(style)}>
              {text}
            </span>
          ),
        )}
        {line.omitted > 0 && (
          <span className="text-muted italic"> … {t("omitted", { total: formatNumber(line.omitted) })}</span>
        )}
      </span>
    </div>
  );
});

function getStyleClasses({ color, bold, dim, italic, underline }: Style): string {
  return cn(dim && "text-muted", color && COLOR_CLASSES[color], { "font-bold": bold, italic, underline });
}
