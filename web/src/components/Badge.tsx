import type { ComponentProps } from "react";
import { cn } from "@/lib/cn";

/** Background and text classes of each tone. */
export const TONE_CLASSES = {
  neutral: "bg-subtle text-muted",
  accent: "bg-accent-soft text-accent",
  success: "bg-success-soft text-success",
  warning: "bg-warning-soft text-warning",
  danger: "bg-danger-soft text-danger",
  info: "bg-info-soft text-info",
};

export type Tone = keyof typeof TONE_CLASSES;

/** Show a short label. */
export function Badge({ tone = "neutral", className, ...props }: ComponentProps<"span"> & { tone?: Tone }) {
  const base =
    "inline-flex h-5 w-fit shrink-0 items-center gap-1.5 whitespace-nowrap rounded-md px-1.5 text-xs font-medium [&_svg]:size-3";
  return <span className={cn(base, TONE_CLASSES[tone], className)} {...props} />;
}
