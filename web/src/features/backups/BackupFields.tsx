import { useQuery } from "@tanstack/react-query";
import { Field, Select } from "@/components";
import { useDataOwners } from "@/features/resources/queries";
import { useT } from "./locales";
import { targetsQuery } from "./queries";

interface TargetFieldProps {
  /** The application or resource, whose project's targets are offered. */
  app: string;
  value: string;
  onChange: (value: string) => void;
}

function useTargetNames(app: string): string[] {
  const project = useDataOwners().data?.find(({ name }) => name === app)?.project;
  return (useQuery(targetsQuery).data ?? []).filter((each) => each.project === project).map(({ name }) => name);
}

/** Ask where a restore backs up the data that it replaces. The empty value leaves that to the node. */
export function SafetyBackupField({ app, value, onChange }: TargetFieldProps) {
  const t = useT();
  const names = useTargetNames(app);
  return (
    <Field label={t("restore.safety")}>
      <Select value={value} onChange={(event) => onChange(event.target.value)}>
        <option value="">{t("restore.safetyAutomatic")}</option>
        {names.map((name) => (
          <option key={name}>{name}</option>
        ))}
        <option value="none">{t("restore.safetyNone")}</option>
      </Select>
    </Field>
  );
}

/** Ask for a backup target. */
export function TargetField({ app, value, onChange }: TargetFieldProps) {
  const t = useT();
  const names = useTargetNames(app);
  return (
    <Field label={t("target")} hint={value === "local" && t("localHint")}>
      <Select value={value} onChange={(event) => onChange(event.target.value)}>
        {[...new Set([...names, value])].map((name) => (
          <option key={name}>{name}</option>
        ))}
      </Select>
    </Field>
  );
}
