import { useQuery } from "@tanstack/react-query";
import { Checkbox, QueryState, Skeleton } from "@/components";
import { FieldSet } from "@/features/tasks/FormFields";
import { providersQuery } from "@/features/tasks/queries";
import { useT } from "./locales";
import { membersQuery } from "./queries";

interface Option {
  value: string;
  label: string;
}

interface ChoiceProps {
  label: string;
  hint?: string;
  selected: readonly string[];
  onChange: (selected: string[]) => void;
  /** Options to offer even if the node no longer knows them. */
  former?: readonly Option[];
}

/** Show a checkbox for each node. The value of this node is its name. That of a peer, which chose its name, is its ID. */
export function NodeChoice({ label, hint, ...choice }: ChoiceProps) {
  const t = useT();
  const query = useQuery(membersQuery);
  return (
    <FieldSet label={label} hint={hint}>
      <QueryState query={query} loading={<Skeleton className="w-40" />}>
        {({ own, peers }) => (
          <Checkboxes
            {...choice}
            known={[
              { value: own.name, label: t("thisNode", { name: own.name }) },
              ...peers.map(({ info }) => ({ value: info.id, label: info.name })),
            ]}
          />
        )}
      </QueryState>
    </FieldSet>
  );
}

/** Show a checkbox for each provider. The values are IDs. */
export function ProviderChoice({ label, hint, ...choice }: ChoiceProps) {
  const query = useQuery(providersQuery);
  return (
    <FieldSet label={label} hint={hint}>
      <QueryState query={query} loading={<Skeleton className="w-40" />}>
        {(providers) => <Checkboxes {...choice} known={providers.map(({ id }) => ({ value: id, label: id }))} />}
      </QueryState>
    </FieldSet>
  );
}

/** Show a checkbox for each name. */
export function NameChoice({ label, hint, names, ...choice }: ChoiceProps & { names: readonly string[] }) {
  return (
    <FieldSet label={label} hint={hint}>
      <Checkboxes {...choice} known={names.map((name) => ({ value: name, label: name }))} />
    </FieldSet>
  );
}

function Checkboxes({ known, former = [], selected, onChange }: Omit<ChoiceProps, "label"> & { known: Option[] }) {
  const t = useT();
  // What is selected stays visible when it disappears, so that it can be cleared.
  const options = [...known, ...former, ...selected.map((value) => ({ value, label: value }))].filter(
    ({ value }, index, all) => all.findIndex((other) => other.value === value) === index,
  );
  if (!options.length) return <p className="text-[13px] text-muted">{t("none")}</p>;
  return (
    <div className="flex max-h-36 flex-wrap gap-x-5 gap-y-2 overflow-y-auto p-0.5">
      {options.map(({ value, label }) => (
        <Checkbox
          key={value}
          label={label}
          className="wrap-anywhere"
          checked={selected.includes(value)}
          onCheckedChange={(checked) =>
            onChange(checked ? [...selected, value] : selected.filter((other) => other !== value))
          }
        />
      ))}
    </div>
  );
}
