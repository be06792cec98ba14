import type { Schemas } from "@/api/client";

type CloudSettings = Schemas["CloudSettings"];

const EMPTY = {
  region: "",
  size: "",
  image: "",
  credential: "",
  price: "",
  max_machines: "",
  idle_timeout_s: "600",
  start_timeout_s: "900",
  subnet: "",
  security_group: "",
  endpoint: "",
};
const OPTIONAL: readonly CloudField[] = ["subnet", "security_group", "endpoint"];

/** A pool's cloud settings as they are typed. */
export type CloudForm = typeof EMPTY;
export type CloudField = keyof CloudForm;

export const EMPTY_CLOUD_FORM: CloudForm = EMPTY;
export const CLOUD_FIELDS = Object.keys(EMPTY) as CloudField[];

/** Return the form of stored settings, or null for a pool that creates no machines. */
export function toCloudForm(settings: CloudSettings | null | undefined): CloudForm | null {
  if (!settings) return null;
  return Object.fromEntries(CLOUD_FIELDS.map((field) => [field, String(settings[field] ?? "")])) as CloudForm;
}

/** Return the settings of a form, or null while a required field is empty or a number is malformed. */
export function toCloudSettings(form: CloudForm): CloudSettings | null {
  const numbers = {
    price: Number(form.price),
    max_machines: Number(form.max_machines),
    idle_timeout_s: Number(form.idle_timeout_s),
    start_timeout_s: Number(form.start_timeout_s),
  };
  const isComplete = CLOUD_FIELDS.every((field) => form[field] || OPTIONAL.includes(field));
  return isComplete && Object.values(numbers).every(Number.isFinite) ? { ...form, ...numbers, vendor: "ec2" } : null;
}

/** Return the CLI options that turn `before` into `form`. */
export function listCloudOptions(form: CloudForm | null, before: CloudForm | null): string[] {
  if (!form) return before ? ["--no-cloud"] : [];
  const changed = CLOUD_FIELDS.filter((field) => form[field] !== (before ?? EMPTY)[field]);
  const toOption = (field: CloudField) => `--${field.replace(/_s$/, "").replace("_", "-")}`;
  return [...(before ? [] : ["--vendor", "ec2"]), ...changed.flatMap((field) => [toOption(field), form[field]])];
}
