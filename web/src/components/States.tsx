import type { UseQueryResult } from "@tanstack/react-query";
import { LoaderCircle, type LucideIcon, RotateCw } from "lucide-react";
import type { ReactNode } from "react";
import { toProblem } from "@/api/errors";
import { cn } from "@/lib/cn";
import { Button } from "./Button";
import { useT } from "./locales";
import { Problem } from "./Problem";

interface EmptyStateProps {
  icon?: LucideIcon;
  title: string;
  /** What the user can do next. */
  description?: ReactNode;
  action?: ReactNode;
  className?: string;
}

/** Say that there is nothing to show, and what to do about it. */
export function EmptyState({ icon: Icon, title, description, action, className }: EmptyStateProps) {
  return (
    <div className={cn("flex flex-col items-center justify-center px-6 py-10 text-center", className)}>
      {Icon && (
        <span className="mb-3 grid size-10 place-items-center rounded-lg border bg-subtle text-muted">
          <Icon className="size-5" />
        </span>
      )}
      <p className="font-medium">{title}</p>
      {description && <div className="mt-1 max-w-md text-[13px] text-muted">{description}</div>}
      {action && <div className="mt-4 flex flex-wrap justify-center gap-2">{action}</div>}
    </div>
  );
}

/** Show why something could not be loaded, with a button to try again. */
export function ErrorState({
  error,
  onRetry,
  className,
}: {
  error: unknown;
  onRetry?: () => unknown;
  className?: string;
}) {
  const t = useT();
  const action = onRetry && (
    <Button size="sm" onClick={() => onRetry()}>
      <RotateCw />
      {t("retry")}
    </Button>
  );
  return <Problem error={error} action={action} className={className} />;
}

/** Show a gray block in place of content that is loading. Size it with `className`. */
export function Skeleton({ className }: { className?: string }) {
  return <div aria-hidden data-loading className={cn("h-4 animate-pulse rounded-md bg-line/70", className)} />;
}

/** Show skeleton rows in place of a list that is loading. */
export function LoadingState({ rows = 3, className }: { rows?: number; className?: string }) {
  const t = useT();
  return (
    <div role="status" aria-label={t("loading")} className={cn("flex flex-col gap-3 p-4", className)}>
      {[...Array(rows).keys()].map((row) => (
        <Skeleton key={row} className="h-7" />
      ))}
    </div>
  );
}

/** Show a spinning icon. */
export function Spinner({ className }: { className?: string }) {
  const t = useT();
  return (
    <LoaderCircle
      role="img"
      aria-label={t("loading")}
      className={cn("size-4 shrink-0 animate-spin text-muted", className)}
    />
  );
}

interface QueryStateProps<T> {
  query: UseQueryResult<T>;
  loading?: ReactNode;
  children: (data: T) => ReactNode;
}

/** Show a query's data, its error or a skeleton. While the node is unreachable, the last data stays visible. */
export function QueryState<T>({ query, loading = <LoadingState />, children }: QueryStateProps<T>) {
  if (query.data !== undefined && !(query.error && toProblem(query.error).status === 404)) return children(query.data);
  if (query.error) return <ErrorState error={query.error} onRetry={query.refetch} className="in-[.bg-surface]:m-4" />;
  return loading;
}
