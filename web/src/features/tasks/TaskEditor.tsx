import { useMutation, useQuery } from "@tanstack/react-query";
import { Play } from "lucide-react";
import { useState } from "react";
import { useNavigate } from "react-router";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import { Alert, Button, Field, ProjectField, SegmentedControl, Select, toast } from "@/components";
import { buildRunCommand } from "./commands";
import { ArrayFields, CapacityFields, CheckpointFields, PlacementFields } from "./DemandFields";
import { FileFields } from "./FileFields";
import {
  ContainerFields,
  DependencyChoice,
  FieldSet,
  FormFooter,
  type FormState,
  Section,
  SourceFields,
  TextField,
  VariableFields,
} from "./FormFields";
import { buildSpec, type TaskForm, validateForm } from "./form";
import { useT } from "./locales";
import { providersQuery, type Template } from "./queries";
import { TYPE_ICONS } from "./TaskParts";
import { SaveTemplateDialog } from "./TemplateDialogs";
import { focusInvalidField, useDraft } from "./useDraft";
import { useUpload } from "./useUpload";

const TYPES = ["container", "process", "vm"] as const;
const IMAGE_EXAMPLES = { container: "busybox:stable", process: "", vm: "https://example.org/image.qcow2" };

/** Show the fields of a task, and submit it or save it as a template. `template` is the one that is being edited. */
export function TaskEditor({ initial, template }: { initial: TaskForm; template?: Template }) {
  const t = useT();
  const navigate = useNavigate();
  const { form, key, edit } = useDraft(initial);
  const [isChecked, setChecked] = useState(false);
  const [isSaving, setSaving] = useState(false);
  const upload = useUpload((input) =>
    edit(({ inputs }) => ({ inputs: [...inputs.filter(({ name }) => name !== input.name), input] })),
  );
  const spec = buildSpec(form);
  const submit = useMutation({
    mutationFn: () =>
      unwrap(api.POST("/api/v1/tasks", { params: { header: { "Idempotency-Key": key } }, body: { tasks: [spec] } })),
    async onSuccess({ tasks }) {
      if (tasks.length > 1) toast.success(t("form.submitted", { count: tasks.length }));
      await navigate(tasks.length > 1 ? "/tasks" : `/tasks/${tasks[0]?.id}`);
    },
  });
  const state: FormState = {
    form,
    errors: isChecked ? validateForm(form) : {},
    change: (changes) => edit(() => changes),
  };

  function runIfValid(action: () => void) {
    setChecked(true);
    if (!Object.keys(validateForm(form)).length) return action();
    submit.reset();
    focusInvalidField();
  }

  return (
    <form
      className="flex flex-col gap-4 **:scroll-mb-24"
      onSubmit={(event) => {
        event.preventDefault();
        runIfValid(submit.mutate);
      }}
    >
      <div className="grid items-start gap-4 xl:grid-cols-2">
        <div className="flex min-w-0 flex-col gap-4">
          <WorkloadSection state={state} />
          <Section title={t("spec.variables")}>
            <VariableFields state={state} />
          </Section>
          <Section title={t("form.files")}>
            <FileFields state={state} upload={upload} />
          </Section>
        </div>
        <div className="flex min-w-0 flex-col gap-4">
          <LimitsSection state={state} />
          <SchedulingSection state={state} />
        </div>
      </div>
      <FormFooter error={submit.error} cli={buildRunCommand(spec)}>
        <Button onClick={() => runIfValid(() => setSaving(true))}>{t("templates.save")}</Button>
        <Button type="submit" variant="primary" loading={submit.isPending} disabled={upload.isPending}>
          <Play />
          {t("form.submit")}
        </Button>
      </FormFooter>
      {isSaving && <SaveTemplateDialog spec={spec} original={template} onClose={() => setSaving(false)} />}
    </form>
  );
}

function WorkloadSection({ state }: { state: FormState }) {
  const can = useCan();
  const t = useT();
  const { type } = state.form;
  const providers = useQuery(providersQuery).data;
  const options = TYPES.filter((value) => value !== "process" || value === type || can("task.run_process")).map(
    (value) => {
      const Icon = TYPE_ICONS[value];
      const label = (
        <>
          <Icon />
          {t(`types.${value}`)}
        </>
      );
      return { value, label };
    },
  );
  return (
    <Section title={t("form.workload")}>
      <ProjectField action="task.run" />
      <FieldSet label={t("fields.type")} hint={t(`typeHints.${type}`)}>
        <SegmentedControl
          label={t("fields.type")}
          value={type}
          options={options}
          onValueChange={(next) => state.change({ type: next, providers: [] })}
        />
      </FieldSet>
      {providers?.every(({ capabilities }) => !capabilities.workloads.includes(type)) && (
        <Alert tone="warning" title={t("form.unsupported")} />
      )}
      <div className="grid gap-4 sm:grid-cols-[3fr_2fr]">
        <TextField
          state={state}
          name="image"
          placeholder={IMAGE_EXAMPLES[type]}
          hint={type === "container" ? t("hints.image") : undefined}
        />
        <TextField state={state} name="name" placeholder={t("form.optional")} />
      </div>
      <SourceFields state={state} />
      <TextField state={state} name="command" rows={2} hint={t(`commandHints.${type}`)} />
      <TextField state={state} name="cloudInit" rows={3} placeholder="#cloud-config" hint={t("hints.cloudInit")} />
      <TextField state={state} name="ports" placeholder="22, 8080:80" hint={t("hints.ports")} />
      {type === "container" && <ContainerFields state={state} />}
    </Section>
  );
}

function LimitsSection({ state }: { state: FormState }) {
  const t = useT();
  const { form, change } = state;
  return (
    <Section title={t("limits")}>
      <CapacityFields state={state} />
      <div className="grid grid-cols-2 gap-4">
        <TextField state={state} name="timeout" placeholder={t("nodeDefault")} hint={t("hints.timeout")} />
        <TextField state={state} name="gracePeriod" placeholder="10" hint={t("hints.gracePeriod")} />
        <TextField state={state} name="bootTimeout" placeholder={t("nodeDefault")} hint={t("hints.bootTimeout")} />
        <TextField state={state} name="bandwidth" placeholder={t("unlimited")} />
        <TextField state={state} name="shm" placeholder={t("followsSize")} />
        <TextField state={state} name="pids" placeholder={t("followsSize")} />
        <Field label={t("fields.cleanup")}>
          <Select
            value={form.cleanup}
            onChange={(event) => change({ cleanup: event.target.value as TaskForm["cleanup"] })}
          >
            <option value="">{t("nodeDefault")}</option>
            <option value="true">{t("cleanup.true")}</option>
            <option value="false">{t("cleanup.false")}</option>
          </Select>
        </Field>
      </div>
    </Section>
  );
}

function SchedulingSection({ state }: { state: FormState }) {
  const t = useT();
  return (
    <Section title={t("form.scheduling")}>
      <div className="grid gap-4 sm:grid-cols-3">
        <TextField state={state} name="priority" placeholder="0" hint={t("hints.priority")} />
        <TextField state={state} name="retries" placeholder="0" hint={t("hints.retries")} />
        <TextField state={state} name="count" placeholder="1" hint={t("hints.count")} />
      </div>
      <CheckpointFields state={state} />
      <ArrayFields state={state} />
      <DependencyChoice state={state} />
      <PlacementFields state={state} />
    </Section>
  );
}
