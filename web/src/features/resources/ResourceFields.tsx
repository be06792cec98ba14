import { useQuery } from "@tanstack/react-query";
import { useCan } from "@/access";
import type { Action } from "@/api/caller";
import { Field, Input, Select } from "@/components";
import { isValidName } from "@/features/tasks/form";
import { useT as useTaskT } from "@/features/tasks/locales";
import { providersQuery } from "@/features/tasks/queries";
import { useT } from "./locales";
import { useDataOwners } from "./queries";

interface FieldProps {
  value: string;
  onChange: (value: string) => void;
}

interface NameFieldProps extends FieldProps {
  label?: string;
  hint?: string;
  optional?: boolean;
}

/** Ask for a name that is a DNS label. */
export function NameField({ label, hint, optional, value, onChange }: NameFieldProps) {
  const t = useT();
  const taskT = useTaskT();
  return (
    <Field label={label ?? t("name")} hint={hint} error={value && !isValidName(value) && taskT("errors.name")}>
      <Input
        required={!optional}
        autoCapitalize="none"
        value={value}
        onChange={(event) => onChange(event.target.value.trim())}
      />
    </Field>
  );
}

/** Ask for an application or a resource on which the user may perform an action. */
export function DataOwnerField({ action, value, onChange }: FieldProps & { action: Action }) {
  const can = useCan();
  const t = useT();
  const owners = (useDataOwners().data ?? []).filter(({ project }) => can(action, project));
  return (
    <Field label={t("owner")}>
      <Select required value={value} onChange={(event) => onChange(event.target.value)}>
        <option value="">{t("choose")}</option>
        {(["resource", "app"] as const).map((kind) => (
          <optgroup key={kind} label={t(kind === "app" ? "applications" : "title")}>
            {owners
              .filter((each) => each.kind === kind)
              .map(({ name }) => (
                <option key={name}>{name}</option>
              ))}
          </optgroup>
        ))}
      </Select>
    </Field>
  );
}

interface ProviderFieldProps extends FieldProps {
  label: string;
  /** The text of the empty choice. Without it, a provider is required. */
  automatic?: string;
  excluded?: string;
}

/** Ask for one of the providers that run applications. */
export function ProviderField({ label, automatic, excluded, value, onChange }: ProviderFieldProps) {
  const t = useT();
  const providers = (useQuery(providersQuery).data ?? []).filter(
    ({ id, type }) => id !== excluded && type !== "process" && type !== "qemu",
  );
  return (
    <Field label={label}>
      <Select required={!automatic} value={value} onChange={(event) => onChange(event.target.value)}>
        <option value="">{automatic ?? t("choose")}</option>
        {providers.map(({ id }) => (
          <option key={id}>{id}</option>
        ))}
      </Select>
    </Field>
  );
}
