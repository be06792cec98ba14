import type { Schemas } from "@/api/client";
import type { CliArgument } from "@/lib/cli";

export type Settings = Schemas["ResourceTypeView"]["settings"];

/** The text of each setting. The API accepts text for every type of setting. */
export type SettingValues = Record<string, string>;

type Config = Schemas["ManagedResourceView"]["config"];

/** Return what a form starts with: a resource's current values, or else the defaults. */
export function getInitialValues(settings: Settings, config: Config = {}): SettingValues {
  const entries = Object.entries(settings).map(([name, setting]) => {
    const value = config[name] ?? setting.default ?? (setting.type === "boolean" ? false : "");
    return [name, String(value)];
  });
  return Object.fromEntries(entries);
}

/** Return the values that a request must name, because they differ from the current ones or the defaults. */
export function selectChanges(settings: Settings, values: SettingValues, config: Config = {}): SettingValues {
  const changed = Object.entries(values).filter(([name, text]) => {
    const known = config[name] ?? settings[name]?.default ?? null;
    return known === null || String(known) !== text;
  });
  return Object.fromEntries(changed);
}

/** Return the `--set` options for these values. */
export function formatSetOptions(values: SettingValues): CliArgument[] {
  return Object.entries(values).flatMap(([name, text]) => ["--set", `${name}=${text}`]);
}
