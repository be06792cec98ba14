import { useQuery } from "@tanstack/react-query";
import { KeyRound, Plus, X } from "lucide-react";
import { type ReactNode, useId } from "react";
import { api, unwrap } from "@/api/client";
import {
  Button,
  Card,
  CardBody,
  CardHeader,
  Checkbox,
  CopyCliCommand,
  Field,
  IconButton,
  InlineCode,
  Input,
  Problem,
  QueryState,
  Select,
  Skeleton,
  Textarea,
} from "@/components";
import { FieldGroup } from "@/features/providers/FormFields";
import type { CliArgument } from "@/lib/cli";
import { formatNumber } from "@/lib/format";
import {
  checkVariable,
  type FormErrors,
  hasSource,
  isApplicable,
  isInRange,
  NUMBER_RANGES,
  type NumberName,
  type NumberRange,
  type TaskForm,
  type TextName,
  type Variable,
} from "./form";
import { useT } from "./locales";
import { candidatesQuery, providersQuery } from "./queries";
import { getTaskName } from "./tasks";

/** The form's input, its problems, and the function that changes it. */
export interface FormState {
  form: TaskForm;
  errors: FormErrors;
  change: (changes: Partial<TaskForm>) => void;
}

interface TextFieldProps {
  state: FormState;
  name: TextName | NumberName;
  hint?: string;
  placeholder?: string;
  /** Makes it a multiline input. */
  rows?: number;
  className?: string;
}

/** Show the input for a text or a number, unless it does not apply. */
export function TextField({
  state: { form, errors, change },
  name,
  hint,
  placeholder,
  rows,
  className,
}: TextFieldProps) {
  const t = useT();
  if (!isApplicable(name, form)) return null;
  const range = name in NUMBER_RANGES ? NUMBER_RANGES[name as NumberName] : undefined;
  const problem = errors[name];
  const error =
    problem && t(`errors.${range?.[2] ? "whole" : problem}`, range && { min: range[0], max: formatNumber(range[1]) });
  const control = {
    placeholder,
    autoCapitalize: "none",
    value: form[name],
    onChange: (event: { target: { value: string } }) => change({ [name]: event.target.value }),
  };
  return (
    <Field label={t(`fields.${name}`)} hint={hint && <InlineCode text={hint} />} error={error} className={className}>
      {rows ? (
        <Textarea {...control} rows={rows} className="font-mono text-[13px]" />
      ) : (
        // A phone's numeric keyboard has no minus sign.
        <Input
          {...control}
          inputMode={range && range[0] >= 0 ? "decimal" : undefined}
          className={range ? undefined : "font-mono text-[13px]"}
        />
      )}
    </Field>
  );
}

interface NumberFieldProps {
  label: string;
  hint?: string;
  placeholder?: string;
  range: NumberRange;
  value: string;
  onChange: (value: string) => void;
}

/** Show the input for a number that is not part of a task, and its error while it is out of range. */
export function NumberField({ label, hint, range, onChange, ...input }: NumberFieldProps) {
  const t = useT();
  const [min, max, isWhole] = range;
  const error =
    !isInRange(input.value, range) && t(isWhole ? "errors.whole" : "errors.range", { min, max: formatNumber(max) });
  return (
    <Field label={label} hint={hint} error={error}>
      <Input {...input} inputMode="decimal" onChange={(event) => onChange(event.target.value)} />
    </Field>
  );
}

/** Show a titled card of fields. */
export function Section({ title, children }: { title: string; children: ReactNode }) {
  return (
    <Card>
      <CardHeader title={title} />
      <CardBody className="flex flex-col gap-4 [&_code]:inline-block">{children}</CardBody>
    </Card>
  );
}

/** Show a form's buttons and the error of its submission, at the bottom of the window. */
export function FormFooter(props: { error: unknown; cli: readonly CliArgument[]; children: ReactNode }) {
  return (
    <div className="sticky bottom-3 z-10 flex flex-col gap-2 rounded-xl border bg-raised p-2 shadow-lg">
      {!!props.error && <Problem error={props.error} className="max-h-[35dvh] overflow-y-auto" />}
      <div className="flex items-center gap-2">
        <CopyCliCommand args={props.cli} className="mr-auto max-sm:hidden" />
        <CopyCliCommand compact args={props.cli} className="mr-auto sm:hidden" />
        {props.children}
      </div>
    </div>
  );
}

/** Label several controls together. */
export function FieldSet({ label, hint, children }: { label: string; hint?: string; children: ReactNode }) {
  return (
    <fieldset className="flex min-w-0 flex-col gap-1.5">
      <legend className="mb-1.5 text-[13px] font-medium">{label}</legend>
      {children}
      {hint && (
        <p className="text-xs text-muted">
          <InlineCode text={hint} />
        </p>
      )}
    </fieldset>
  );
}

/** Show a row for each environment variable, whose value is either text or a stored secret. */
export function VariableFields({ state: { form, errors, change } }: { state: FormState }) {
  const t = useT();
  const errorId = useId();
  const { variables } = form;
  const secrets = useQuery({
    queryKey: ["secrets"],
    queryFn: () => unwrap(api.GET("/api/v1/secrets")),
    select: ({ names, credentials }) => names.filter((name) => !Object.hasOwn(credentials, name)),
    enabled: variables.some(({ isSecret }) => isSecret),
  });
  const update = (index: number, changes: Partial<Variable>) =>
    change({ variables: variables.map((each, at) => (at === index ? { ...each, ...changes } : each)) });
  const add = (isSecret: boolean) => change({ variables: [...variables, { name: "", value: "", isSecret }] });
  return (
    <div className="flex flex-col gap-2">
      {variables.map(({ name, value, isSecret }, index) => {
        const number = index + 1;
        const problem = errors.variables && checkVariable(variables, index);
        const mark = (kind: typeof problem) =>
          problem === kind && { "aria-invalid": true, "aria-describedby": errorId };
        return (
          <div key={index} className="grid grid-cols-[2fr_3fr_auto] gap-2">
            <Input
              autoFocus={!name && !value}
              aria-label={t("form.variableName", { number })}
              {...mark("variables")}
              placeholder="NAME"
              className="font-mono text-[13px]"
              value={name}
              onChange={(event) => update(index, { name: event.target.value.trim() })}
            />
            {isSecret ? (
              <Select
                aria-label={t("form.variableSecret", { number })}
                {...mark("secret")}
                value={value}
                onChange={(event) => update(index, { value: event.target.value })}
              >
                <option value="">{t("form.chooseSecret")}</option>
                {[...new Set([...(secrets.data ?? []), value])].filter(Boolean).map((secret) => (
                  <option key={secret}>{secret}</option>
                ))}
              </Select>
            ) : (
              <Textarea
                rows={1}
                aria-label={t("form.variableValue", { number })}
                className="field-sizing-content max-h-32 min-h-8 resize-none py-1.25 font-mono text-[13px] leading-5"
                value={value}
                onChange={(event) => update(index, { value: event.target.value })}
              />
            )}
            <IconButton
              label={t("form.removeVariable", { number })}
              onClick={() => change({ variables: variables.toSpliced(index, 1) })}
            >
              <X />
            </IconButton>
          </div>
        );
      })}
      {errors.variables && (
        <p id={errorId} role="alert" className="text-xs text-danger">
          {t(`errors.${errors.variables}`)}
        </p>
      )}
      <div className="flex flex-wrap gap-2">
        <Button size="sm" onClick={() => add(false)}>
          <Plus />
          {t("form.addVariable")}
        </Button>
        <Button size="sm" onClick={() => add(true)}>
          <KeyRound />
          {t("form.addSecret")}
        </Button>
      </div>
      <p className="text-xs text-muted">
        <InlineCode text={t("hints.variables")} />
      </p>
    </div>
  );
}

/** Show the fields that select the code to build, once the image field holds a Git URL. */
export function SourceFields({ state }: { state: FormState }) {
  const t = useT();
  if (!hasSource(state.form)) return null;
  return (
    <div className="grid gap-4 sm:grid-cols-3">
      <TextField state={state} name="ref" hint={t("hints.ref")} />
      <TextField state={state} name="subdir" placeholder={t("form.optional")} />
      <TextField state={state} name="credential" placeholder={t("form.optional")} />
    </div>
  );
}

/** Show the fields that replace an image's entrypoint, working directory and user, and its mounts. */
export function ContainerFields({ state }: { state: FormState }) {
  const t = useT();
  const { entrypoint, workingDir, user, volumes, models } = state.form;
  return (
    <FieldGroup
      title={t("form.containerOptions")}
      startOpen={!!(entrypoint || workingDir || user || volumes || models)}
    >
      <div className="grid gap-4 sm:grid-cols-3">
        <TextField state={state} name="entrypoint" />
        <TextField state={state} name="workingDir" />
        <TextField state={state} name="user" />
        <TextField state={state} name="volumes" hint={t("hints.volumes")} rows={2} className="col-span-full" />
        <TextField state={state} name="models" hint={t("hints.models")} rows={2} className="col-span-full" />
      </div>
    </FieldGroup>
  );
}

/** Show a checkbox for each provider that runs the task's type, and for any other that is selected. */
export function ProviderChoice({ state: { form, change } }: { state: FormState }) {
  const t = useT();
  const query = useQuery(providersQuery);
  const toggle = (id: string, checked: boolean) =>
    change({ providers: checked ? [...form.providers, id] : form.providers.filter((other) => other !== id) });
  return (
    <FieldSet label={t("fields.providers")} hint={t("hints.providers")}>
      <QueryState query={query} loading={<Skeleton className="w-40" />}>
        {(providers) => {
          const able = providers.filter(({ capabilities }) => capabilities.workloads.includes(form.type));
          const ids = [...new Set([...able.map(({ id }) => id), ...form.providers])];
          if (!ids.length) return <p className="text-[13px] text-muted">{t("none")}</p>;
          return (
            <div className="flex max-h-36 flex-wrap gap-x-5 gap-y-2 overflow-y-auto p-0.5">
              {ids.map((id) => (
                <Checkbox
                  key={id}
                  label={id}
                  className="wrap-anywhere"
                  checked={form.providers.includes(id)}
                  onCheckedChange={(checked) => toggle(id, checked)}
                />
              ))}
            </div>
          );
        }}
      </QueryState>
    </FieldSet>
  );
}

/** Choose the tasks that must succeed first, among the latest that have succeeded or still can. */
export function DependencyChoice({ state: { form, change } }: { state: FormState }) {
  const t = useT();
  const tasks = useQuery(candidatesQuery).data ?? [];
  const { dependencies } = form;
  const offered = tasks.filter((task) => !dependencies.includes(task.id));
  return (
    <div className="flex flex-col gap-2">
      <Field label={t("fields.dependencies")} hint={t("hints.dependencies")}>
        <Select
          value=""
          disabled={!offered.length}
          onChange={(event) => change({ dependencies: [...dependencies, event.target.value] })}
        >
          <option value="">{t(offered.length ? "form.addDependency" : "form.noDependency")}</option>
          {offered.map((task) => (
            <option key={task.id} value={task.id}>
              {[getTaskName(task), task.spec.name && task.id, t(`states.${task.state}`)].filter(Boolean).join(" · ")}
            </option>
          ))}
        </Select>
      </Field>
      <div className="flex flex-wrap gap-2 empty:hidden">
        {dependencies.map((id) => {
          const task = tasks.find((each) => each.id === id);
          const name = task ? getTaskName(task) : id;
          return (
            <Button
              key={id}
              size="sm"
              aria-label={t("form.remove", { name })}
              onClick={() => change({ dependencies: dependencies.filter((other) => other !== id) })}
            >
              {name}
              <X />
            </Button>
          );
        })}
      </div>
    </div>
  );
}
