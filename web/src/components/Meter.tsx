import { cn } from "@/lib/cn";

const COLORS = { accent: "bg-chart-1", success: "bg-success", warning: "bg-chart-3", danger: "bg-danger" };

interface MeterProps {
  /** Accessible name. */
  label: string;
  value: number;
  max?: number;
  /** By default, the color turns to warning at 80% and to danger at 95%. */
  tone?: keyof typeof COLORS;
  className?: string;
}

/** Show `value` as a share of `max`, which is 1 by default. */
export function Meter({ label, value, max = 1, tone, className }: MeterProps) {
  const percent = max > 0 ? Math.min(Math.max(value / max, 0), 1) * 100 : 0;
  const color = COLORS[tone ?? (percent >= 95 ? "danger" : percent >= 80 ? "warning" : "accent")];
  return (
    // biome-ignore lint/a11y/useSemanticElements: the meter element cannot be styled consistently across browsers
    <div
      role="meter"
      aria-label={label}
      aria-valuenow={Math.round(percent)}
      aria-valuemin={0}
      aria-valuemax={100}
      className={cn("h-1.5 overflow-hidden rounded-full bg-line", className)}
    >
      <div className={cn("h-full rounded-full transition-[width]", color)} style={{ width: `${percent}%` }} />
    </div>
  );
}
