import type { ComponentProps, ReactNode } from "react";
import { cn } from "@/lib/cn";
import { useDocumentTitle } from "@/lib/hooks";

/** Stack the sections of a page or tab with the standard gap. */
export function Page({ className, ...props }: ComponentProps<"div">) {
  return <div className={cn("flex min-w-0 flex-1 flex-col gap-4", className)} {...props} />;
}

interface PageHeaderProps {
  /** The level 1 heading, which is also the title of the browser tab. */
  title: string;
  description?: ReactNode;
  /** Shown beside the title. */
  badge?: ReactNode;
  actions?: ReactNode;
}

/** Show a page's title, description and actions. */
export function PageHeader({ title, description, badge, actions }: PageHeaderProps) {
  useDocumentTitle(title);
  return (
    <div className="flex flex-wrap items-start justify-between gap-x-6 gap-y-3 pb-1">
      <div className="min-w-0 grow basis-72">
        <div className="flex min-h-8 flex-wrap items-center gap-x-3">
          <h1 className="text-xl font-semibold tracking-tight wrap-anywhere">{title}</h1>
          {badge}
        </div>
        {description && <div className="mt-0.5 text-muted">{description}</div>}
      </div>
      {actions && <div className="flex flex-wrap items-center gap-2">{actions}</div>}
    </div>
  );
}
