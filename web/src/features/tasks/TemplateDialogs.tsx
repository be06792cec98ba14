import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Alert, Button, CopyCliCommand, Dialog, Field, InlineCode, Input, Problem, toast } from "@/components";
import { focusFirstError } from "@/features/providers/FormFields";
import { formatPairs, isValidName, listPlaceholders, type SpecInput } from "./form";
import { useT } from "./locales";
import { selectTemplate, type Template, templatesQuery } from "./queries";

interface ParametersDialogProps {
  template: Template;
  onRendered: (spec: Template["spec"]) => void;
  onClose: () => void;
}

/** Ask for the values of a template's parameters, and have the node fill them in. */
export function ParametersDialog({ template, onRendered, onClose }: ParametersDialogProps) {
  const t = useT();
  const { name } = template;
  const [values, setValues] = useState(() =>
    Object.fromEntries(Object.entries(template.parameters).map(([key, value]) => [key, value ?? ""])),
  );
  const render = useMutation({
    mutationFn: () =>
      unwrap(
        api.POST("/api/v1/task-templates/{template}/render", {
          ...selectTemplate(name, template.project),
          body: { parameters: values },
        }),
      ),
    onSuccess(spec) {
      onRendered(spec);
      onClose();
    },
  });
  const footer = (
    <>
      <CopyCliCommand
        compact
        args={["run", "--template", name, ...formatPairs(values).flatMap((pair) => ["--param", pair])]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t("templates.keepPlaceholders")}</Button>
      <Button type="submit" variant="primary" loading={render.isPending}>
        {t("templates.apply")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="sm"
      onOpenChange={onClose}
      title={t("templates.parametersOf", { name })}
      description={template.description}
      footer={footer}
      onSubmit={() => render.mutate()}
    >
      {Object.entries(values).map(([key, value]) => (
        <Field key={key} label={key}>
          <Input
            required={template.parameters[key] === null}
            value={value}
            onChange={(event) => setValues({ ...values, [key]: event.target.value })}
          />
        </Field>
      ))}
      {render.error && <Problem error={render.error} />}
    </Dialog>
  );
}

interface SaveTemplateDialogProps {
  spec: SpecInput;
  /** Supplies the initial name, description and defaults. */
  original: Template | undefined;
  onClose: () => void;
}

/** Store a specification as a template, with a default for each of its placeholders. */
export function SaveTemplateDialog({ spec, original, onClose }: SaveTemplateDialogProps) {
  const t = useT();
  const [name, setName] = useState(original?.name ?? spec.name ?? "");
  const [description, setDescription] = useState(original?.description ?? "");
  const [defaults, setDefaults] = useState(() => new Map(Object.entries(original?.parameters ?? {})));
  const [isSubmitted, setSubmitted] = useState(false);
  const placeholders = listPlaceholders(spec);
  const save = useMutation({
    mutationFn() {
      const parameters = Object.fromEntries(placeholders.map((key) => [key, defaults.get(key) ?? null]));
      // Other tasks and uploads expire, and a template must outlast them.
      const body = { description, parameters, spec: { ...spec, depends_on: [], inputs: [] } };
      return api.PUT("/api/v1/task-templates/{template}", { ...selectTemplate(name), body });
    },
    onSuccess() {
      toast.success(t("templates.saved", { name }));
      onClose();
    },
  });
  const isTaken = useQuery(templatesQuery).data?.some((each) => each.name === name) && !save.isPending;

  function submit() {
    setSubmitted(true);
    if (isValidName(name)) save.mutate();
    else focusFirstError();
  }

  const footer = (
    <>
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" loading={save.isPending}>
        {t(isTaken ? "templates.replace" : "save")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="sm"
      onOpenChange={onClose}
      title={t("templates.save")}
      description={<InlineCode text={t("templates.placeholderHint", { example: "{{name}}" })} />}
      footer={footer}
      onSubmit={submit}
    >
      <Field
        label={t("fields.name")}
        hint={isTaken && t("templates.taken")}
        error={isSubmitted && !isValidName(name) && t("errors.name")}
      >
        <Input className="font-mono" value={name} onChange={(event) => setName(event.target.value.trim())} />
      </Field>
      <Field label={t("templates.description")}>
        <Input maxLength={500} value={description} onChange={(event) => setDescription(event.target.value)} />
      </Field>
      {placeholders.map((key) => (
        <Field key={key} label={t("templates.defaultOf", { name: key })}>
          <Input
            placeholder={t("templates.noDefault")}
            value={defaults.get(key) ?? ""}
            onChange={(event) => setDefaults(new Map(defaults).set(key, event.target.value || null))}
          />
        </Field>
      ))}
      {!!(spec.depends_on?.length || spec.inputs?.length) && <Alert title={t("templates.omitted")} />}
      {save.error && <Problem error={save.error} />}
    </Dialog>
  );
}
