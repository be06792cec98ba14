import { useMutation, useQuery } from "@tanstack/react-query";
import { Play } from "lucide-react";
import { type ReactNode, useRef, useState } from "react";
import { useNavigate } from "react-router";
import { api, unwrap } from "@/api/client";
import {
  Alert,
  Button,
  Card,
  CardBody,
  CardHeader,
  CopyCliCommand,
  Field,
  Problem,
  SegmentedControl,
  Select,
  toast,
} from "@/components";
import { FieldGroup } from "@/features/resources/FormFields";
import { buildRunCommand } from "./commands";
import { FileFields } from "./FileFields";
import { DependencyChoice, FieldSet, type FormState, ResourceChoice, TextField, VariableFields } from "./FormFields";
import { buildSpec, type TaskForm, validateForm } from "./form";
import { useT } from "./locales";
import { providersQuery, type Template } from "./queries";
import { TYPE_ICONS } from "./TaskParts";
import { SaveTemplateDialog } from "./TemplateDialogs";
import { useUpload } from "./useUpload";

const TYPES = ["container", "process", "vm"] as const;
const IMAGE_EXAMPLES = { container: "busybox:stable", process: "", vm: "https://example.org/image.qcow2" };

/** Show the fields of a task, and submit it or save it as a template. `template` is the one that is being edited. */
export function TaskEditor({ initial, template }: { initial: TaskForm; template?: Template }) {
  const t = useT();
  const navigate = useNavigate();
  const element = useRef<HTMLFormElement>(null);
  // The key changes only with the input, so that submitting again after a lost response cannot run the task twice.
  const [{ form, key }, setDraft] = useState(() => ({ form: initial, key: createIdempotencyKey() }));
  const [isChecked, setChecked] = useState(false);
  const [isSaving, setSaving] = useState(false);
  const edit = (describe: (current: TaskForm) => Partial<TaskForm>) =>
    setDraft((draft) => ({ form: { ...draft.form, ...describe(draft.form) }, key: createIdempotencyKey() }));
  const upload = useUpload((input) =>
    edit(({ inputs }) => ({ inputs: [...inputs.filter(({ name }) => name !== input.name), input] })),
  );
  const spec = buildSpec(form);
  const submit = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/tasks", { body: { tasks: [spec], idempotency_key: key } })),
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
    requestAnimationFrame(() => {
      const control = element.current?.querySelector<HTMLElement>("[aria-invalid=true]");
      control?.closest("details")?.setAttribute("open", "");
      control?.focus({ preventScroll: true });
      control?.scrollIntoView({ block: "center" });
    });
  }

  return (
    <form
      ref={element}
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
      <div className="sticky bottom-3 z-10 flex flex-col gap-2 rounded-xl border bg-raised p-2 shadow-lg">
        {submit.error && <Problem error={submit.error} className="max-h-[35dvh] overflow-y-auto" />}
        <div className="flex items-center gap-2">
          <CopyCliCommand args={buildRunCommand(spec)} className="max-sm:hidden" />
          <CopyCliCommand compact args={buildRunCommand(spec)} className="sm:hidden" />
          <Button className="ml-auto" onClick={() => runIfValid(() => setSaving(true))}>
            {t("templates.save")}
          </Button>
          <Button type="submit" variant="primary" loading={submit.isPending} disabled={upload.isPending}>
            <Play />
            {t("form.submit")}
          </Button>
        </div>
      </div>
      {isSaving && <SaveTemplateDialog spec={spec} original={template} onClose={() => setSaving(false)} />}
    </form>
  );
}

function WorkloadSection({ state }: { state: FormState }) {
  const t = useT();
  const { type } = state.form;
  const providers = useQuery(providersQuery).data;
  const options = TYPES.map((value) => {
    const Icon = TYPE_ICONS[value];
    const label = (
      <>
        <Icon />
        {t(`types.${value}`)}
      </>
    );
    return { value, label };
  });
  return (
    <Section title={t("form.workload")}>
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
        <TextField state={state} name="image" placeholder={IMAGE_EXAMPLES[type]} />
        <TextField state={state} name="name" placeholder={t("form.optional")} />
      </div>
      <TextField state={state} name="command" rows={2} hint={t(`commandHints.${type}`)} />
      <TextField state={state} name="cloudInit" rows={3} placeholder="#cloud-config" hint={t("hints.cloudInit")} />
      <TextField state={state} name="ports" placeholder="22, 8080:80" hint={t("hints.ports")} />
      {type === "container" && (
        <FieldGroup
          title={t("form.containerOptions")}
          startOpen={!!(state.form.entrypoint || state.form.workingDir || state.form.user)}
        >
          <div className="grid gap-4 sm:grid-cols-3">
            <TextField state={state} name="entrypoint" />
            <TextField state={state} name="workingDir" />
            <TextField state={state} name="user" />
          </div>
        </FieldGroup>
      )}
    </Section>
  );
}

function LimitsSection({ state }: { state: FormState }) {
  const t = useT();
  const { form, change } = state;
  return (
    <Section title={t("limits")}>
      <div className="grid grid-cols-2 gap-4 sm:grid-cols-4">
        <TextField state={state} name="cpu" placeholder="1" />
        <TextField state={state} name="memory" placeholder="256" />
        <TextField state={state} name="disk" placeholder={t("unlimited")} />
        <TextField state={state} name="gpu" placeholder="0" />
      </div>
      <div className="grid grid-cols-2 gap-4">
        <TextField state={state} name="timeout" placeholder={t("nodeDefault")} hint={t("hints.timeout")} />
        <TextField state={state} name="gracePeriod" placeholder="10" hint={t("hints.gracePeriod")} />
        <TextField state={state} name="bootTimeout" placeholder={t("nodeDefault")} hint={t("hints.bootTimeout")} />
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
  const { providers, regions, labels } = state.form;
  return (
    <Section title={t("form.scheduling")}>
      <div className="grid gap-4 sm:grid-cols-3">
        <TextField state={state} name="priority" placeholder="0" hint={t("hints.priority")} />
        <TextField state={state} name="retries" placeholder="0" hint={t("hints.retries")} />
        <TextField state={state} name="count" placeholder="1" hint={t("hints.count")} />
      </div>
      <DependencyChoice state={state} />
      <FieldGroup title={t("form.placement")} startOpen={!!(providers.length || regions || labels)}>
        <ResourceChoice state={state} />
        <div className="grid gap-4 sm:grid-cols-2">
          <TextField state={state} name="regions" hint={t("hints.regions")} />
          <TextField state={state} name="labels" rows={2} hint={t("hints.labels")} />
        </div>
      </FieldGroup>
    </Section>
  );
}

function Section({ title, children }: { title: string; children: ReactNode }) {
  return (
    <Card>
      <CardHeader title={title} />
      <CardBody className="flex flex-col gap-4 [&_code]:inline-block">{children}</CardBody>
    </Card>
  );
}

/** `crypto.randomUUID` is missing on plain HTTP, except on loopback. */
function createIdempotencyKey(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}
