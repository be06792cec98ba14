import { LoaderCircle } from "lucide-react";
import { Slot } from "radix-ui";
import type { ComponentProps } from "react";
import { cn } from "@/lib/cn";
import { Tooltip } from "./Tooltip";

const BASE =
  "inline-flex shrink-0 items-center justify-center gap-1.5 whitespace-nowrap rounded-md font-medium disabled:opacity-50 [&_svg]:shrink-0";
const VARIANTS = {
  primary: "bg-primary text-white shadow-xs not-disabled:hover:bg-primary-hover",
  secondary: "border border-line-strong/70 bg-surface text-fg shadow-xs not-disabled:hover:bg-subtle",
  ghost: "text-muted not-disabled:hover:bg-subtle not-disabled:hover:text-fg",
  danger: "bg-red-700 text-white shadow-xs not-disabled:hover:bg-red-800",
};
const SIZES = { sm: "h-7 px-2 text-xs [&_svg]:size-3.5", md: "h-8 px-3 text-sm [&_svg]:size-4" };

export interface ButtonProps extends ComponentProps<"button"> {
  variant?: keyof typeof VARIANTS;
  size?: keyof typeof SIZES;
  /** Disable the button and show a spinner. */
  loading?: boolean;
  /** Style the only child, such as a `Link`, instead of rendering a button. */
  asChild?: boolean;
}

/** Show a button. Put an icon before its text as a child. */
export function Button({ variant = "secondary", size = "md", loading, asChild, className, ...props }: ButtonProps) {
  const classes = cn(BASE, VARIANTS[variant], SIZES[size], loading && "[&>svg:not(:first-child)]:hidden", className);
  if (asChild) return <Slot.Root className={classes} {...props} />;
  return (
    <button type="button" className={classes} {...props} disabled={props.disabled || loading}>
      {loading && <LoaderCircle className="animate-spin" />}
      {props.children}
    </button>
  );
}

/** Show a square button whose child is an icon. `label` is its accessible name and its tooltip. */
export function IconButton({ label, className, ...props }: ButtonProps & { label: string }) {
  const square = props.size === "sm" ? "w-7 px-0" : "w-8 px-0";
  return (
    <Tooltip content={label}>
      <Button variant="ghost" aria-label={label} className={cn(square, className)} {...props} />
    </Tooltip>
  );
}
