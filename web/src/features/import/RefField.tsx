import { useState } from "react";
import type { Schemas } from "@/api/client";
import { Field, Input, Select } from "@/components";
import { useT } from "./locales";

// No ref name can contain a colon.
const OTHER = ":other";

interface RefFieldProps {
  refs: Schemas["RemoteRefs"] | undefined;
  loading: boolean;
  /** Empty selects the default branch. */
  value: string;
  onChange: (ref: string) => void;
}

/** Choose one of a repository's branches and tags, or enter a commit. */
export function RefField({ refs, loading, value, onChange }: RefFieldProps) {
  const t = useT();
  const [isOther, setOther] = useState(false);
  const branches = refs?.branches.filter((name) => name !== refs.default_branch) ?? [];
  const tags = refs?.tags ?? [];
  const found = refs && t("foundBranches", { count: refs.branches.length });
  return (
    <div className="flex min-w-0 flex-col gap-3">
      <Field label={t("branch")} hint={loading ? t("loadingBranches") : (found ?? t("hint.branch"))}>
        <Select
          value={isOther ? OTHER : value}
          onChange={({ target }) => {
            setOther(target.value === OTHER);
            onChange(target.value === OTHER ? "" : target.value);
          }}
        >
          <option value="">
            {refs?.default_branch ? t("namedDefault", { name: refs.default_branch }) : t("defaultBranch")}
          </option>
          {branches.map((name) => (
            <option key={name}>{name}</option>
          ))}
          {tags.length > 0 && (
            <optgroup label={t("tags")}>
              {tags.map((name) => (
                // A branch wins over a tag of the same name.
                <option key={name} value={refs?.branches.includes(name) ? `refs/tags/${name}` : name}>
                  {name}
                </option>
              ))}
            </optgroup>
          )}
          <option value={OTHER}>{t("otherRef")}</option>
        </Select>
      </Field>
      {isOther && (
        <Field label={t("ref")}>
          <Input required value={value} onChange={(event) => onChange(event.target.value.trim())} />
        </Field>
      )}
    </div>
  );
}
