import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { ConfirmDialog, Field, Input, ProjectField, toast } from "@/components";
import { buildDemandOptions, formatSeconds, option, repeat } from "@/features/tasks/commands";
import { CapacityFields, ConstraintFields } from "@/features/tasks/DemandFields";
import { type FormState, NumberField, TextField } from "@/features/tasks/FormFields";
import { buildSpec, EMPTY_FORM, isInRange, type SpecInput, validateForm } from "@/features/tasks/form";
import { useT as useTaskT } from "@/features/tasks/locales";
import { useDraft } from "@/features/tasks/useDraft";
import { formatDateTime } from "@/lib/format";
import { getAllocationName, MIB } from "./AllocationParts";
import { useT } from "./locales";
import { type Allocation, selectAllocation } from "./queries";

/** Up to a year. */
const MINUTES = [0.1, 365 * 24 * 60, false] as const;
// An allocation has no image, but the form of a task, whose fields it shares, requires one.
const EMPTY_REQUEST = { ...EMPTY_FORM, image: "scratch", purpose: "", duration: "", wait: "" };

interface ActionDialogProps {
  allocation: Allocation;
  onClose: () => void;
}

/** Ask for the capacity to reserve, and request it. */
export function RequestDialog({ onRequested, onClose }: { onRequested: (id: string) => void; onClose: () => void }) {
  const t = useT();
  const taskT = useTaskT();
  const { form, key, edit } = useDraft(EMPTY_REQUEST);
  const change = (changes: Partial<typeof form>) => edit(() => changes);
  const state: FormState = { form, errors: validateForm(form), change };
  const spec = buildSpec(form);
  const terms = {
    task_type: form.purpose.trim() || undefined,
    duration_secs: toSeconds(form.duration),
    timeout_secs: toSeconds(form.wait),
  };
  const cli = [
    ...["providers", "allocations", "create", ...buildDemandOptions(spec)],
    ...repeat("--prefer-model", spec.placement?.data),
    ...option("--task-type", terms.task_type),
    ...option("--ttl", formatSeconds(terms.duration_secs)),
    ...option("--timeout", formatSeconds(terms.timeout_secs)),
  ];
  async function request() {
    const { name, priority, preemptible, placement } = spec;
    const demand = { name, priority, preemptible, placement, required_resources: buildRequirements(spec) };
    const body = { ...demand, ...terms };
    const params = { header: { "Idempotency-Key": key } };
    onRequested((await unwrap(api.POST("/api/v1/allocations", { params, body }))).allocation_id);
  }
  return (
    <ConfirmDialog
      open
      size="lg"
      onOpenChange={onClose}
      title={t("request.title")}
      description={t("description")}
      confirmLabel={t("request.label")}
      disabled={
        Object.keys(state.errors).length > 0 || !isInRange(form.duration, MINUTES) || !isInRange(form.wait, MINUTES)
      }
      cli={cli}
      onConfirm={request}
    >
      <div className="grid gap-4 sm:grid-cols-2">
        <TextField state={state} name="name" placeholder={taskT("form.optional")} />
        <Field label={t("purpose")}>
          <Input
            maxLength={64}
            placeholder={taskT("form.optional")}
            value={form.purpose}
            onChange={(event) => change({ purpose: event.target.value })}
          />
        </Field>
      </div>
      <ProjectField action="task.run" />
      <CapacityFields state={state} />
      <div className="grid gap-4 sm:grid-cols-3">
        <NumberField
          label={t("request.duration")}
          hint={t("request.durationHint")}
          placeholder="60"
          range={MINUTES}
          value={form.duration}
          onChange={(duration) => change({ duration })}
        />
        <NumberField
          label={t("request.wait")}
          hint={t("request.waitHint")}
          placeholder="1"
          range={MINUTES}
          value={form.wait}
          onChange={(wait) => change({ wait })}
        />
        <TextField state={state} name="priority" placeholder="0" hint={taskT("hints.priority")} />
      </div>
      <ConstraintFields state={state} />
    </ConfirmDialog>
  );
}

/** Ask how much longer an allocation is needed, and renew it. */
export function RenewDialog({ allocation, onClose }: ActionDialogProps) {
  const t = useT();
  const [minutes, setMinutes] = useState("");
  const [id, name] = [allocation.allocation_id, getAllocationName(allocation)];
  const body = { duration_secs: toSeconds(minutes) };
  async function renew() {
    const options = { ...selectAllocation(id), body };
    const { expires_at, message } = await unwrap(api.POST("/api/v1/allocations/{allocation_id}/renew", options));
    toast.success(t("renew.done", { name, time: expires_at ? formatDateTime(expires_at) : "—" }), message);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("renew.named", { name })}
      description={t("renew.effect")}
      confirmLabel={t("renew.label")}
      disabled={!isInRange(minutes, MINUTES)}
      cli={["providers", "allocations", "renew", id, ...option("--ttl", formatSeconds(body.duration_secs))]}
      onConfirm={renew}
    >
      <NumberField
        label={t("renew.duration")}
        placeholder={String(Math.round(allocation.duration_secs / 6) / 10)}
        range={MINUTES}
        value={minutes}
        onChange={setMinutes}
      />
    </ConfirmDialog>
  );
}

/** Confirm that an allocation's capacity is given back. */
export function ReleaseDialog({ allocation, onClose }: ActionDialogProps) {
  const t = useT();
  const [id, name] = [allocation.allocation_id, getAllocationName(allocation)];
  async function release() {
    const { ended_at } = await unwrap(api.POST("/api/v1/allocations/{allocation_id}/release", selectAllocation(id)));
    toast.success(t(ended_at ? "release.done" : "release.started", { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("release.title", { name })}
      description={t("release.effect")}
      confirmLabel={t("release.label")}
      cli={["providers", "allocations", "release", id]}
      onConfirm={release}
    />
  );
}

function buildRequirements({ resources = {}, devices = {} }: SpecInput): Schemas["ResourceRequirements"] {
  const toMebibytes = (bytes: number | undefined) => (bytes ? Math.ceil(bytes / MIB) : undefined);
  const toUnits = (millis: number | undefined) => (millis ? millis / 1000 : undefined);
  return {
    cpu_cores: toUnits(resources.cpu_millis),
    memory_mb: toMebibytes(resources.memory_bytes),
    storage_mb: toMebibytes(resources.storage_bytes),
    gpus: toUnits(resources.gpu_millis),
    gpu_memory_mb: toMebibytes(devices.gpu_memory_bytes),
    gpu_models: devices.gpu_models,
    devices: devices.counts,
  };
}

function toSeconds(minutes: string): number | undefined {
  return Math.round(Number(minutes) * 60) || undefined;
}
