import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Button, CopyCliCommand, Dialog, Field, Input, Problem, toast } from "@/components";
import { DetailFields, FieldGroup, focusFirstError, OptionField, revealElement } from "./FormFields";
import { buildChanges, buildEditCommand, type Details, isOptionKey, type Options, validateDetails } from "./form";
import { useT } from "./locales";
import { type Provider, reloadProviders, selectProvider } from "./queries";

/** Edit a registered provider. Its credentials can be replaced, but are never shown. */
export function EditProviderDialog({ provider, onClose }: { provider: Provider; onClose: () => void }) {
  const t = useT();
  const { name, description, location, tags } = provider;
  const [details, setDetails] = useState<Details>({ name, description, location, labels: tags.join("\n") });
  const [options, setOptions] = useState<Options>({});
  const [isSubmitted, setSubmitted] = useState(false);
  const save = useMutation({
    mutationFn() {
      const request = { ...selectProvider(provider.id), body: buildChanges(details, options) };
      return unwrap(api.PATCH("/api/v1/providers/{provider_id}", request));
    },
    async onSuccess(saved) {
      await reloadProviders();
      toast.success(t("form.saved", { name: saved.name }));
      onClose();
    },
  });
  const errors = isSubmitted ? validateDetails(details) : {};
  const credentials = provider.credentials.filter(isOptionKey);

  function submit() {
    setSubmitted(true);
    if (Object.keys(validateDetails(details)).length) focusFirstError();
    else save.mutate();
  }

  const footer = (
    <>
      <CopyCliCommand args={buildEditCommand(provider, details, options)} className="mr-auto -ml-2" />
      <Button onClick={onClose}>{t("cancel")}</Button>
      <Button type="submit" variant="primary" loading={save.isPending}>
        {t("save")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("form.editTitle", { name })}
      description={provider.url}
      footer={footer}
      onSubmit={submit}
    >
      <Field label={t("form.name")} error={errors.name && t("errors.required")}>
        <Input
          maxLength={100}
          value={details.name}
          onChange={(event) => setDetails({ ...details, name: event.target.value })}
        />
      </Field>
      <DetailFields details={details} errors={errors} onChange={(changes) => setDetails({ ...details, ...changes })} />
      {credentials.length > 0 && (
        <FieldGroup title={t("form.replaceCredentials")}>
          <p className="text-xs text-muted">{t("form.replaceHint")}</p>
          {credentials.map((key) => (
            <OptionField
              key={key}
              name={key}
              value={options[key]}
              onChange={(value) => setOptions({ ...options, [key]: value })}
            />
          ))}
        </FieldGroup>
      )}
      {save.error && (
        <div ref={revealElement} className="scroll-mb-5">
          <Problem error={save.error} />
        </div>
      )}
    </Dialog>
  );
}
