import { ChevronRight } from "lucide-react";
import { type ReactNode, useState } from "react";
import { Field, Input, Textarea } from "@/components";
import type { Details, FormErrors, OptionKey } from "./form";
import { useT } from "./locales";

interface OptionFieldProps {
  name: OptionKey;
  optional?: boolean;
  value: string | undefined;
  error?: string;
  onChange: (value: string) => void;
}

/** Show the input for a credential or another option of a connection. */
export function OptionField({ name, optional, value = "", error, onChange }: OptionFieldProps) {
  const t = useT();
  const label = t(`options.${name}`);
  const control = { value, onChange: (event: { target: { value: string } }) => onChange(event.target.value) };
  return (
    <Field label={optional ? t("form.optional", { label }) : label} hint={t(`hints.${name}`)} error={error}>
      {name === "token" || name === "namespace" ? (
        <Input {...control} {...(name === "token" && { type: "password", autoComplete: "new-password" })} />
      ) : (
        <Textarea {...control} rows={name === "kubeconfig" ? 5 : 2} autoComplete="off" className="font-mono text-xs" />
      )}
    </Field>
  );
}

interface DetailFieldsProps {
  details: Details;
  errors: FormErrors;
  onChange: (changes: Partial<Details>) => void;
}

/** Show the inputs for a provider's description, location and labels. */
export function DetailFields({ details, errors, onChange }: DetailFieldsProps) {
  const t = useT();
  return (
    <>
      <Field label={t("form.about")}>
        <Textarea
          rows={2}
          maxLength={1000}
          value={details.description}
          onChange={(event) => onChange({ description: event.target.value })}
        />
      </Field>
      <Field label={t("form.location")}>
        <Input
          maxLength={255}
          value={details.location}
          onChange={(event) => onChange({ location: event.target.value })}
        />
      </Field>
      <Field label={t("form.labels")} hint={t("form.labelsHint")} error={errors.labels && t("errors.labels")}>
        <Textarea
          rows={2}
          className="font-mono text-xs"
          value={details.labels}
          onChange={(event) => onChange({ labels: event.target.value })}
        />
      </Field>
    </>
  );
}

/** Show fields that are collapsed at first, unless `startOpen` is set. */
export function FieldGroup({
  title,
  startOpen,
  children,
}: {
  title: string;
  startOpen?: boolean;
  children: ReactNode;
}) {
  const [open] = useState(startOpen);
  return (
    <details open={open} className="group">
      <summary className="flex w-fit list-none items-center gap-1 rounded-sm text-[13px] font-medium text-muted hover:text-fg">
        <ChevronRight className="size-4 transition-transform group-open:rotate-90" />
        {title}
      </summary>
      <div className="mt-3 flex flex-col gap-4">{children}</div>
    </details>
  );
}

/** Focus the first invalid control of the open dialog once it is marked, expanding its group if necessary. */
export function focusFirstError(): void {
  requestAnimationFrame(() => {
    const control = document.querySelector<HTMLElement>("[role=dialog] [aria-invalid=true]");
    control?.closest("details")?.setAttribute("open", "");
    control?.focus();
  });
}

/** Scroll an element into view when it appears. Use it as a `ref`. */
export function revealElement(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: "nearest" });
}
