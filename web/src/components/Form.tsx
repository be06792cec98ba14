import { ChevronDown, Search } from "lucide-react";
import { Switch as SwitchPrimitive } from "radix-ui";
import { type ComponentProps, createContext, type ReactNode, use, useId } from "react";
import { cn } from "@/lib/cn";

// Safari on a phone zooms into a field whose text is smaller than 16 px.
const CONTROL =
  "w-full min-w-0 rounded-md border border-line-strong bg-surface px-2.5 text-sm pointer-coarse:text-base text-fg placeholder:text-muted focus-visible:-outline-offset-1 disabled:opacity-50 aria-invalid:border-danger";

const FieldContext = createContext<{ id?: string; "aria-describedby"?: string; "aria-invalid"?: boolean }>({});

interface FieldProps {
  label: ReactNode;
  hint?: ReactNode;
  error?: ReactNode;
  className?: string;
  children: ReactNode;
}

/** Label the one `Input`, `Textarea` or `Select` inside, and show its hint or error. */
export function Field({ label, hint, error, className, children }: FieldProps) {
  const id = useId();
  const note = error || hint;
  return (
    <div className={cn("flex min-w-0 flex-col gap-1.5", className)}>
      <label htmlFor={id} className="text-[13px] font-medium">
        {label}
      </label>
      <FieldContext value={{ id, "aria-describedby": note ? `${id}-note` : undefined, "aria-invalid": !!error }}>
        {children}
      </FieldContext>
      {note && (
        <p
          id={`${id}-note`}
          role={error ? "alert" : undefined}
          className={cn("text-xs", error ? "text-danger" : "text-muted")}
        >
          {note}
        </p>
      )}
    </div>
  );
}

/** Show a text input. Outside a `Field`, give it an `aria-label`. */
export function Input({ className, ...props }: ComponentProps<"input">) {
  return (
    <input
      autoComplete="off"
      spellCheck={false}
      {...use(FieldContext)}
      className={cn(CONTROL, "h-8", className)}
      {...props}
    />
  );
}

/** Show a search input. `label` is its accessible name and its placeholder. */
export function SearchInput({ label, className, ...props }: ComponentProps<"input"> & { label: string }) {
  return (
    <div className={cn("relative min-w-0", className)}>
      <Search className="pointer-events-none absolute top-2 left-2.5 size-4 text-muted" />
      <Input type="search" aria-label={label} placeholder={label} className="pl-8" {...props} />
    </div>
  );
}

/** Show a multiline text input. */
export function Textarea({ className, ...props }: ComponentProps<"textarea">) {
  return (
    <textarea
      rows={4}
      spellCheck={false}
      {...use(FieldContext)}
      className={cn(CONTROL, "py-1.5", className)}
      {...props}
    />
  );
}

/** Show a native select, whose children are `option` elements. */
export function Select({ className, ...props }: ComponentProps<"select">) {
  return (
    <div className={cn("relative min-w-0", className)}>
      <select {...use(FieldContext)} className={cn(CONTROL, "h-8 appearance-none truncate pr-7")} {...props} />
      <ChevronDown className="pointer-events-none absolute top-2 right-2 size-4 text-muted" />
    </div>
  );
}

interface ToggleProps {
  checked: boolean;
  onCheckedChange: (checked: boolean) => void;
  /** Visible text. Without it, pass `aria-label`. */
  label?: ReactNode;
  "aria-label"?: string;
  disabled?: boolean;
  className?: string;
}

/** Show a checkbox. `indeterminate` marks a partial selection. */
export function Checkbox({
  label,
  onCheckedChange,
  indeterminate = false,
  className,
  ...props
}: ToggleProps & { indeterminate?: boolean }) {
  return (
    <label className={cn("inline-flex items-center gap-2 align-middle", className)}>
      <input
        type="checkbox"
        ref={(input) => {
          if (input) input.indeterminate = indeterminate;
        }}
        className="size-4 shrink-0 accent-primary"
        onChange={(event) => onCheckedChange(event.target.checked)}
        {...props}
      />
      {label}
    </label>
  );
}

/** Show an on/off switch. */
export function Switch({ label, className, ...props }: ToggleProps) {
  const id = useId();
  return (
    <span className={cn("inline-flex items-center gap-2", className)}>
      <SwitchPrimitive.Root
        id={id}
        className="h-4.5 w-8 shrink-0 rounded-full bg-line-strong p-0.5 disabled:opacity-50 data-[state=checked]:bg-primary"
        {...props}
      >
        <SwitchPrimitive.Thumb className="block size-3.5 rounded-full bg-white shadow-sm transition-transform data-[state=checked]:translate-x-3.5" />
      </SwitchPrimitive.Root>
      {label && <label htmlFor={id}>{label}</label>}
    </span>
  );
}
