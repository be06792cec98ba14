/** The fields that say what a task, a claim or an allocation needs, and where it may be placed. */

import { useQuery } from "@tanstack/react-query";
import { Alert, Checkbox, Field, Select } from "@/components";
import { allocationsQuery } from "@/features/allocations/queries";
import { groupsQuery } from "@/features/groups/queries";
import { poolsQuery } from "@/features/pools/queries";
import { FieldGroup } from "@/features/providers/FormFields";
import { schedulerQuery } from "@/features/scheduling/queries";
import { type FormState, ProviderChoice, TextField } from "./FormFields";
import { isApplicable } from "./form";
import { useT } from "./locales";

const DOMAINS = ["node", "datacenter", "region"] as const;
const CONSTRAINTS = [
  ...(["pool", "group", "policy", "maxPrice", "providers", "regions", "labels"] as const),
  ...(["affinity", "antiAffinity", "data"] as const),
];

/** Show the fields for CPU, memory, disk and devices. */
export function CapacityFields({ state }: { state: FormState }) {
  const t = useT();
  const { form } = state;
  return (
    <>
      <div className="grid grid-cols-2 gap-4 sm:grid-cols-4">
        <TextField state={state} name="cpu" placeholder="1" />
        <TextField state={state} name="memory" placeholder="256" />
        <TextField state={state} name="disk" placeholder={t("unlimited")} />
        <TextField state={state} name="gpu" placeholder="0" />
      </div>
      {isApplicable("gpu", form) && (
        <>
          {Number(form.gpu) > 0 && Number(form.gpu) < 1 && <Alert>{t("hints.share")}</Alert>}
          <FieldGroup title={t("form.deviceOptions")} startOpen={!!(form.gpuModels || form.gpuMemory || form.devices)}>
            <div className="grid gap-4 sm:grid-cols-3">
              <TextField state={state} name="gpuModels" placeholder="A100, H100" hint={t("hints.gpuModels")} />
              <TextField state={state} name="gpuMemory" placeholder={t("any")} hint={t("hints.gpuMemory")} />
              <TextField state={state} name="devices" placeholder="fpga=1" hint={t("hints.devices")} />
            </div>
          </FieldGroup>
        </>
      )}
    </>
  );
}

/** Show how a task or a claim survives the loss of its host. */
export function CheckpointFields({ state }: { state: FormState }) {
  const t = useT();
  return (
    <div className="grid gap-4 empty:hidden sm:grid-cols-2">
      <TextField state={state} name="checkpointTarget" placeholder={t("none")} hint={t("hints.checkpointTarget")} />
      <TextField state={state} name="checkpointInterval" placeholder="600" />
      {isApplicable("failover", state.form) && <FlagField state={state} name="failover" className="sm:col-span-2" />}
    </div>
  );
}

/** Show how the tasks of an array are placed, if there are several. */
export function ArrayFields({ state }: { state: FormState }) {
  const t = useT();
  if (!isApplicable("gang", state.form)) return null;
  const domains = DOMAINS.map((value) => ({ value, label: t(`domains.${value}`) }));
  return (
    <div className="grid items-end gap-4 sm:grid-cols-3">
      <ChoiceField state={state} name="spread" empty={t("form.noSpread")} options={domains} />
      <FlagField state={state} name="gang" className="sm:col-span-2" />
    </div>
  );
}

/** Show the choice between an allocation and placement constraints, for a task or a claim. */
export function PlacementFields({ state }: { state: FormState }) {
  const t = useT();
  const allocations = (useQuery(allocationsQuery(false)).data?.allocations ?? []).map(({ allocation_id, name }) => ({
    value: allocation_id,
    label: [name, allocation_id].filter(Boolean).join(" · "),
  }));
  return (
    <>
      {(allocations.length > 0 || state.form.allocation) && (
        <ChoiceField
          state={state}
          name="allocation"
          empty={t("form.noAllocation")}
          hint={t("hints.allocation")}
          options={allocations}
        />
      )}
      {!state.form.allocation && <ConstraintFields state={state} hasAffinity />}
    </>
  );
}

/** Show whether the work may be preempted, and its placement constraints, which are collapsed unless one is set. */
export function ConstraintFields({ state, hasAffinity }: { state: FormState; hasAffinity?: boolean }) {
  const t = useT();
  const pools = useQuery(poolsQuery).data ?? [];
  const groups = (useQuery(groupsQuery).data ?? []).filter((group) => group.state === "member");
  const policies = useQuery(schedulerQuery).data?.policies ?? [];
  const listNames = (items: readonly { name: string }[]) => items.map(({ name }) => ({ value: name, label: name }));
  return (
    <>
      <FlagField state={state} name="preemptible" />
      <FieldGroup title={t("form.placement")} startOpen={CONSTRAINTS.some((name) => state.form[name].length > 0)}>
        <div className="grid gap-4 sm:grid-cols-2">
          <ChoiceField state={state} name="pool" empty={t("any")} options={listNames(pools)} />
          <ChoiceField state={state} name="group" empty={t("none")} options={listNames(groups)} />
          <ChoiceField state={state} name="policy" empty={t("nodeDefault")} options={listNames(policies)} />
          <TextField state={state} name="maxPrice" placeholder={t("unlimited")} hint={t("hints.maxPrice")} />
        </div>
        <ProviderChoice state={state} />
        <div className="grid gap-4 sm:grid-cols-2">
          <TextField state={state} name="regions" hint={t("hints.regions")} />
          <TextField state={state} name="labels" rows={2} hint={t("hints.labels")} />
          {hasAffinity && (
            <>
              <TextField state={state} name="affinity" placeholder="shop/db, rack=a" hint={t("hints.affinity")} />
              <TextField state={state} name="antiAffinity" hint={t("hints.antiAffinity")} />
            </>
          )}
          <TextField state={state} name="data" hint={t("hints.data")} className="col-span-full" />
        </div>
      </FieldGroup>
    </>
  );
}

interface ChoiceFieldProps {
  state: FormState;
  name: "allocation" | "pool" | "group" | "policy" | "spread";
  /** The label of the option that selects nothing. */
  empty: string;
  hint?: string;
  options: readonly { value: string; label: string }[];
}

function ChoiceField({ state: { form, change }, name, empty, hint, options }: ChoiceFieldProps) {
  const t = useT();
  const chosen = form[name];
  // A repeated task may name something that no longer exists. The form must show what it is going to send.
  const isUnlisted = chosen && !options.some(({ value }) => value === chosen);
  return (
    <Field label={t(`fields.${name}`)} hint={hint}>
      <Select value={chosen} onChange={(event) => change({ [name]: event.target.value })}>
        <option value="">{empty}</option>
        {[...options, ...(isUnlisted ? [{ value: chosen, label: chosen }] : [])].map(({ value, label }) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </Select>
    </Field>
  );
}

function FlagField({
  state,
  name,
  className,
}: {
  state: FormState;
  name: "gang" | "preemptible" | "failover";
  className?: string;
}) {
  const t = useT();
  return (
    <div className={className}>
      <Checkbox
        label={t(`fields.${name}`)}
        checked={state.form[name]}
        onCheckedChange={(checked) => state.change({ [name]: checked })}
      />
      <p className="mt-1 text-xs text-muted">{t(`hints.${name}`)}</p>
    </div>
  );
}
