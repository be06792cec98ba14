import { Field, InlineCode, Input, Select } from "@/components";
import { useT } from "./locales";
import type { Settings, SettingValues } from "./settings";

interface SettingFieldsProps {
  settings: Settings;
  values: SettingValues;
  onChange: (values: SettingValues) => void;
  /** Disable the settings that cannot change after the creation. */
  isCreated?: boolean;
}

/** Show a control for each setting of a resource type. */
export function SettingFields({ settings, values, onChange, isCreated }: SettingFieldsProps) {
  const t = useT();
  return (
    <div className="grid gap-4 empty:hidden sm:grid-cols-2">
      {Object.entries(settings).map(([name, setting]) => {
        const { type, description, immutable, minimum, maximum } = setting;
        const choices = type === "boolean" ? ["true", "false"] : setting.choices.map(String);
        const format = (type === "size" || type === "cores") && t(`formats.${type}`);
        const hint = [description, format, immutable && t("immutable")].filter(Boolean).join(" ");
        const control = {
          value: values[name] ?? "",
          required: setting.default !== "",
          disabled: isCreated && immutable,
          onChange: (event: { target: { value: string } }) => onChange({ ...values, [name]: event.target.value }),
        };
        return (
          <Field key={name} label={<code>{name}</code>} hint={hint && <InlineCode text={hint} />}>
            {choices.length ? (
              <Select {...control}>
                {[...new Set([...choices, control.value])].map((choice) => (
                  <option key={choice}>{choice}</option>
                ))}
              </Select>
            ) : type === "integer" ? (
              <Input {...control} type="number" min={minimum ?? undefined} max={maximum ?? undefined} />
            ) : (
              <Input {...control} autoCapitalize="none" maxLength={255} />
            )}
          </Field>
        );
      })}
    </div>
  );
}
