import { Checkbox, Field, Input } from "@/components";
import { CLOUD_FIELDS, type CloudField, type CloudForm, EMPTY_CLOUD_FORM } from "./cloud";
import { useT } from "./locales";

const EXAMPLES: Partial<CloudForm> = { region: "eu-central-1", size: "m5.large", credential: "credentials/aws" };

/** Ask whether a pool creates machines, and which. */
export function CloudFields({
  form,
  onChange,
}: {
  form: CloudForm | null;
  onChange: (form: CloudForm | null) => void;
}) {
  const t = useT();
  const getHint = (field: CloudField) =>
    field === "image" || field === "credential" || field === "security_group" ? t(`cloud.hints.${field}`) : undefined;
  return (
    <>
      <Checkbox
        label={t("cloud.enable")}
        checked={form !== null}
        onCheckedChange={(checked) => onChange(checked ? EMPTY_CLOUD_FORM : null)}
      />
      <p className="text-xs text-muted">{t("cloud.enableHint")}</p>
      {form && (
        <div className="grid gap-4 sm:grid-cols-2">
          {CLOUD_FIELDS.map((field) => (
            <Field key={field} label={t(`cloud.fields.${field}`)} hint={getHint(field)}>
              <Input
                autoCapitalize="none"
                placeholder={EXAMPLES[field]}
                value={form[field]}
                onChange={(event) => onChange({ ...form, [field]: event.target.value.trim() })}
              />
            </Field>
          ))}
        </div>
      )}
    </>
  );
}
