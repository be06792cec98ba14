import type { LucideIcon } from "lucide-react";
import type { ComponentProps, ReactNode } from "react";
import { cn } from "@/lib/cn";
import { TONE_CLASSES, type Tone } from "./Badge";

/** Show a bordered surface without padding. */
export function Card({ className, ...props }: ComponentProps<"div">) {
  return <div className={cn("min-w-0 rounded-lg border bg-surface", className)} {...props} />;
}

interface CardHeaderProps {
  title: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  className?: string;
}

/** Show a card's title as a level 2 heading, with actions on the right. */
export function CardHeader({ title, description, actions, className }: CardHeaderProps) {
  return (
    <div
      className={cn(
        "flex min-h-12 flex-wrap items-center justify-between gap-x-4 gap-y-2 border-b px-4 py-2 max-sm:py-3",
        className,
      )}
    >
      <div className="min-w-0">
        <h2 className="font-semibold">{title}</h2>
        {description && <p className="mt-0.5 text-xs text-muted">{description}</p>}
      </div>
      {actions && <div className="flex flex-wrap items-center gap-2">{actions}</div>}
    </div>
  );
}

/** Pad a card's content. */
export function CardBody({ className, ...props }: ComponentProps<"div">) {
  return <div className={cn("p-4", className)} {...props} />;
}

interface StatTileProps extends ComponentProps<"div"> {
  label: string;
  value: ReactNode;
  hint?: ReactNode;
  icon?: LucideIcon;
  /** Color of the icon. */
  tone?: Tone;
}

/** Show one key figure. Children, such as a `Meter`, appear below it. */
export function StatTile({
  label,
  value,
  hint,
  icon: Icon,
  tone = "neutral",
  className,
  children,
  ...props
}: StatTileProps) {
  return (
    <Card role="group" aria-label={label} className={cn("flex flex-col gap-1 p-4", className)} {...props}>
      <div className="flex h-6 items-center justify-between gap-2">
        <span className="min-w-0 text-[13px] leading-4 font-medium text-muted">{label}</span>
        {Icon && (
          <span className={cn("grid size-6 shrink-0 place-items-center rounded-md", TONE_CLASSES[tone])}>
            <Icon className="size-3.5" />
          </span>
        )}
      </div>
      <div className="text-2xl font-semibold tracking-tight tabular-nums">{value}</div>
      {hint && <div className="text-xs text-muted">{hint}</div>}
      {children}
    </Card>
  );
}

/** Lay out `StatTile` elements: four in a row, or two on a phone. */
export function StatGrid({ className, ...props }: ComponentProps<"div">) {
  return <div className={cn("grid grid-cols-2 gap-3 lg:grid-cols-4", className)} {...props} />;
}

/** Show labeled values in two columns. */
export function DescriptionList({
  items,
  className,
}: {
  items: readonly { label: string; value: ReactNode }[];
  className?: string;
}) {
  return (
    <dl className={cn("grid grid-cols-[auto_minmax(0,1fr)] gap-x-6 gap-y-2", className)}>
      {items.map(({ label, value }) => (
        <div key={label} className="contents">
          <dt className="text-muted">{label}</dt>
          <dd className="wrap-anywhere">{value}</dd>
        </div>
      ))}
    </dl>
  );
}
