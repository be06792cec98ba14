import { ToggleGroup } from "radix-ui";
import type { ComponentProps, ReactNode } from "react";
import { NavLink, type NavLinkProps } from "react-router";
import { useCanOpen } from "@/access";
import { cn } from "@/lib/cn";

const LIST = "flex shrink-0 flex-wrap shadow-[inset_0_-1px_var(--color-line)]";
const TAB =
  "inline-flex h-9 shrink-0 items-center gap-1.5 whitespace-nowrap border-b-2 border-transparent px-2.5 font-medium text-muted -outline-offset-2 hover:text-fg aria-[current=page]:border-accent aria-[current=page]:text-fg [&_svg]:size-4";

/** Show a row of `NavTab` links, which wraps on a phone. */
export function NavTabs({ label, className, ...props }: ComponentProps<"nav"> & { label: string }) {
  return <nav aria-label={label} className={cn(LIST, className)} {...props} />;
}

/** Show a tab that is a link to a route, if the user may open that page. */
export function NavTab(props: Omit<NavLinkProps, "className"> & { to: string }) {
  return useCanOpen()(props.to) ? <NavLink className={TAB} {...props} /> : null;
}

interface SegmentedControlProps<T extends string> {
  label: string;
  value: T;
  onValueChange: (value: T) => void;
  options: readonly { value: T; label: ReactNode; "aria-label"?: string }[];
  className?: string;
}

/** Show a compact choice between a few options, such as time ranges or views. */
export function SegmentedControl<T extends string>({
  label,
  value,
  onValueChange,
  options,
  className,
}: SegmentedControlProps<T>) {
  return (
    <ToggleGroup.Root
      type="single"
      aria-label={label}
      value={value}
      onValueChange={(next) => next && onValueChange(next as T)}
      className={cn("inline-flex h-8 w-fit shrink-0 rounded-md border bg-subtle p-0.5", className)}
    >
      {options.map(({ label: text, ...option }) => (
        <ToggleGroup.Item
          key={option.value}
          {...option}
          className="inline-flex items-center gap-1.5 whitespace-nowrap rounded-sm px-2.5 text-xs font-medium text-muted hover:text-fg aria-checked:bg-surface aria-checked:text-fg aria-checked:shadow-xs [&_svg]:size-3.5"
        >
          {text}
        </ToggleGroup.Item>
      ))}
    </ToggleGroup.Root>
  );
}
