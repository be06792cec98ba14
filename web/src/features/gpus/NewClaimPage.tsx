import { useMutation } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import { useState } from "react";
import { useNavigate } from "react-router";
import { api, unwrap } from "@/api/client";
import { Alert, Button, Checkbox, Field, InlineCode, Input, Page, PageHeader, ProjectField } from "@/components";
import { CapacityFields, CheckpointFields, PlacementFields } from "@/features/tasks/DemandFields";
import {
  ContainerFields,
  FormFooter,
  type FormState,
  NumberField,
  Section,
  SourceFields,
  TextField,
  VariableFields,
} from "@/features/tasks/FormFields";
import { validateForm } from "@/features/tasks/form";
import { useT as useTaskT } from "@/features/tasks/locales";
import { BackLink } from "@/features/tasks/TaskParts";
import { focusInvalidField, useDraft } from "@/features/tasks/useDraft";
import {
  buildClaimCommand,
  buildClaimSpec,
  CLAIM_RANGES,
  type ClaimForm,
  EMPTY_CLAIM,
  isValidClaim,
  parseClaimPorts,
} from "./form";
import { useT } from "./locales";

/** Show the form for a new claim. */
export default function NewClaimPage() {
  const t = useT();
  const taskT = useTaskT();
  const navigate = useNavigate();
  const { form, key, edit } = useDraft(EMPTY_CLAIM);
  const [isChecked, setChecked] = useState(false);
  const spec = buildClaimSpec(form);
  const submit = useMutation({
    mutationFn: () =>
      unwrap(api.POST("/api/v1/claims", { params: { header: { "Idempotency-Key": key } }, body: { spec } })),
    onSuccess: ({ id }) => navigate(`/gpus/claims/${id}`),
  });
  const change = (changes: Partial<ClaimForm>) => edit(() => changes);
  const state: FormState = { form, errors: isChecked ? validateForm(form) : {}, change };
  return (
    <Page>
      <BackLink to="/gpus/claims" label={t("claims.title")} />
      <PageHeader title={t("claims.new")} description={t("form.description")} />
      <form
        className="flex flex-col gap-4 **:scroll-mb-24"
        onSubmit={(event) => {
          event.preventDefault();
          setChecked(true);
          if (isValidClaim(form)) return submit.mutate();
          submit.reset();
          focusInvalidField();
        }}
      >
        <div className="grid items-start gap-4 xl:grid-cols-2">
          <div className="flex min-w-0 flex-col gap-4">
            <Section title={t("claims.container")}>
              <ProjectField action="task.run" />
              <div className="grid gap-4 sm:grid-cols-[3fr_2fr]">
                <TextField state={state} name="image" placeholder="pytorch/pytorch" hint={taskT("hints.image")} />
                <TextField state={state} name="name" placeholder={taskT("form.optional")} />
              </div>
              <SourceFields state={state} />
              <TextField state={state} name="command" rows={2} hint={t("form.commandHint")} />
              <ContainerFields state={state} />
            </Section>
            <PortSection form={form} change={change} isChecked={isChecked} />
            <Section title={taskT("spec.variables")}>
              <VariableFields state={state} />
            </Section>
          </div>
          <div className="flex min-w-0 flex-col gap-4">
            <Section title={taskT("limits")}>
              <CapacityFields state={state} />
              <div className="grid grid-cols-2 gap-4">
                {(["ttl", "idleTimeout"] as const).map((name) => (
                  <NumberField
                    key={name}
                    label={t(`form.${name}`)}
                    hint={t(`form.${name}Hint`)}
                    placeholder={taskT("unlimited")}
                    range={CLAIM_RANGES[name]}
                    value={form[name]}
                    onChange={(value) => change({ [name]: value })}
                  />
                ))}
                <TextField state={state} name="bandwidth" placeholder={taskT("unlimited")} />
                <TextField state={state} name="shm" placeholder={taskT("followsSize")} />
                <TextField state={state} name="pids" placeholder={taskT("followsSize")} />
              </div>
            </Section>
            <Section title={taskT("form.scheduling")}>
              <TextField state={state} name="priority" placeholder="0" hint={taskT("hints.priority")} />
              <CheckpointFields state={state} />
              <PlacementFields state={state} />
            </Section>
          </div>
        </div>
        <FormFooter error={submit.error} cli={buildClaimCommand(spec)}>
          <Button type="submit" variant="primary" loading={submit.isPending}>
            <Plus />
            {t("form.submit")}
          </Button>
        </FormFooter>
      </form>
    </Page>
  );
}

interface PortSectionProps {
  form: ClaimForm;
  change: (changes: Partial<ClaimForm>) => void;
  isChecked: boolean;
}

function PortSection({ form, change, isChecked }: PortSectionProps) {
  const t = useT();
  return (
    <Section title={t("form.access")}>
      <Field
        label={t("form.ports")}
        hint={<InlineCode text={t("form.portsHint")} />}
        error={isChecked && !parseClaimPorts(form) && t("form.portsError")}
      >
        <Input
          placeholder="22, 8888:8888"
          className="font-mono text-[13px]"
          value={form.forwardedPorts}
          onChange={(event) => change({ forwardedPorts: event.target.value })}
        />
      </Field>
      {form.forwardedPorts.trim() && (
        <>
          <Checkbox
            label={t("form.public")}
            checked={form.isPublic}
            onCheckedChange={(isPublic) => change({ isPublic })}
          />
          {form.isPublic && <Alert tone="warning">{t("form.publicWarning")}</Alert>}
        </>
      )}
    </Section>
  );
}
