import type { ComponentProps } from "react";
import { cn } from "@/lib/cn";

interface TableProps extends ComponentProps<"table"> {
  label: string;
  /** On a phone, wrap each row's cells instead of scrolling. The cells must be clear without their headers. */
  stacked?: boolean;
}

/** Show a table that scrolls sideways when it does not fit. Use plain `thead`, `tbody` and `tr` inside. */
export function Table({ label, stacked, className, ...props }: TableProps) {
  return (
    <div tabIndex={0} className="relative overflow-x-auto rounded-[inherit]">
      <table
        aria-label={label}
        className={cn(
          "w-full text-left [&>tbody>tr]:border-t [&>tbody>tr:hover]:bg-subtle/50",
          stacked && "table-stacked",
          className,
        )}
        {...props}
      />
    </div>
  );
}

/** Show a column header. */
export function Th({ className, ...props }: ComponentProps<"th">) {
  return (
    <th
      scope="col"
      className={cn("h-9 whitespace-nowrap px-3 text-xs font-medium text-muted first:pl-4 last:pr-4", className)}
      {...props}
    />
  );
}

/** Show a table cell. */
export function Td({ className, ...props }: ComponentProps<"td">) {
  return <td className={cn("h-11 px-3 py-2 tabular-nums first:pl-4 last:pr-4", className)} {...props} />;
}
