import type { Schemas } from "@/api/client";
import type { CliArgument } from "@/lib/cli";

/** The provider options that the forms offer, with the file that stands for each in a copied command. */
const OPTION_FILES = {
  token: "token.txt",
  kubeconfig: "kubeconfig.yaml",
  ca_cert: "ca.pem",
  client_cert: "cert.pem",
  client_key: "key.pem",
  ssh_key: "id_ed25519",
  known_hosts: "known_hosts",
  namespace: "",
};

const URL_RULES = {
  docker: [/^((ssh|tcp):\/\/[^\s/]+\/?|unix:\/\/\/.+)$/, "dockerUrl"],
  kubernetes: [/^https?:\/\/[^\s/]+\S*$/, "clusterUrl"],
  vm: [/^ssh:\/\/[^\s/]+\S*$/, "machineUrl"],
} as const;

export type OptionKey = keyof typeof OPTION_FILES;
export type Options = Partial<Record<OptionKey, string>>;
export type FormErrors = Partial<
  Record<
    OptionKey | "name" | "id" | "url" | "labels",
    "required" | "id" | "dockerUrl" | "machineUrl" | "clusterUrl" | "labels"
  >
>;

/** What describes a provider. `labels` has one `key=value` per line. */
export interface Details {
  name: string;
  description: string;
  location: string;
  labels: string;
}

/** The add dialog's input. `id` is null until the user overrides the derived one. */
export interface ProviderForm extends Details {
  type: "docker" | "kubernetes" | "vm";
  authentication: "token" | "kubeconfig";
  id: string | null;
  url: string;
  options: Options;
}

export const EMPTY_FORM: ProviderForm = {
  type: "docker",
  authentication: "token",
  name: "",
  id: null,
  url: "",
  options: {},
  description: "",
  location: "",
  labels: "",
};

/** Return whether the API's name of a credential is one that the forms know. */
export function isOptionKey(key: string): key is OptionKey {
  return Object.hasOwn(OPTION_FILES, key);
}

/** Return whether the form needs a URL. A kubeconfig names its own server. */
export function needsUrl(form: ProviderForm): boolean {
  return form.type !== "kubernetes" || form.authentication === "token";
}

/** Return the options that apply to the chosen way of connecting. */
export function listOptions(form: ProviderForm): { required: OptionKey[]; optional: OptionKey[] } {
  if (form.type === "kubernetes") {
    return { required: [form.authentication], optional: needsUrl(form) ? ["ca_cert", "namespace"] : ["namespace"] };
  }
  const url = form.type === "vm" ? "ssh://" : form.url.trim();
  if (url.startsWith("tcp://")) return { required: ["ca_cert", "client_cert", "client_key"], optional: [] };
  return { required: [], optional: url.startsWith("ssh://") ? ["ssh_key", "known_hosts"] : [] };
}

/** Return the ID that the user entered, or else one from the name, or else from the URL's host. */
export function resolveId(form: ProviderForm): string {
  const host = /^\w+:\/\/(?:[^@/]*@)?([^:/]*)/.exec(form.url.trim())?.[1] ?? "";
  return form.id ?? (slugify(form.name) || slugify(host));
}

/** Parse lines of `key=value`. Returns null if a line is malformed or a key is repeated. */
export function parseLabels(text: string): Record<string, string> | null {
  const lines = text.split("\n").filter((line) => line.trim());
  const pairs = lines.flatMap((line) => {
    const [, key, value = ""] = /^([^=]+)=(.*)$/.exec(line.trim()) ?? [];
    return key ? [[key.trim(), value.trim()] as const] : [];
  });
  const labels = Object.fromEntries(pairs);
  return Object.keys(labels).length === lines.length ? labels : null;
}

/** Return the problems of a name and labels, by field. */
export function validateDetails(details: Details): FormErrors {
  return {
    ...(details.name.trim() ? {} : { name: "required" }),
    ...(parseLabels(details.labels) ? {} : { labels: "labels" }),
  };
}

/** Return the problems of the add dialog's input, by field. */
export function validateForm(form: ProviderForm): FormErrors {
  const errors = validateDetails(form);
  const [pattern, problem] = URL_RULES[form.type];
  if (!/^[a-z0-9][a-z0-9-]{0,62}$/.test(resolveId(form))) errors.id = "id";
  if (needsUrl(form) && !pattern.test(form.url.trim())) errors.url = problem;
  for (const key of listOptions(form).required) {
    if (!form.options[key]?.trim()) errors[key] = "required";
  }
  return errors;
}

/** Return the body that tests or adds the provider. Input for another way of connecting is left out. */
export function buildRequest(form: ProviderForm) {
  const { required, optional } = listOptions(form);
  return {
    ...normalizeDetails(form),
    id: resolveId(form),
    type: form.type,
    url: needsUrl(form) ? form.url.trim() : "",
    config: pickOptions(form.options, [...required, ...optional]),
  };
}

/** Return the body that edits a provider. */
export function buildChanges(details: Details, options: Options) {
  return { ...normalizeDetails(details), credentials: pickOptions(options, Object.keys(options).filter(isOptionKey)) };
}

/** Return the arguments of `iarnet providers create`. Credentials appear as file names, never as values. */
export function buildAddCommand(form: ProviderForm): CliArgument[] {
  const { id, url, name, type, description, location, labels, config } = buildRequest(form);
  const keys = new Set([...listOptions(form).required, ...Object.keys(config).filter(isOptionKey)]);
  const options = [...keys].flatMap((key) => {
    if (key === "namespace") return ["--namespace", config[key]];
    if (key === "token") return ["--token-file", OPTION_FILES[key]];
    if (key === "kubeconfig") return ["--kubeconfig", OPTION_FILES[key]];
    return ["--config-value", `${key}=@${OPTION_FILES[key]}`];
  });
  return [
    ...["providers", "create", id || "ID", needsUrl(form) && (url || "URL"), "--type", type],
    ...(name ? ["--title", name] : []),
    ...(description ? ["--description", description] : []),
    ...(location ? ["--location", location] : []),
    ...Object.entries(labels).flatMap(([key, value]) => ["--label", `${key}=${value}`]),
    ...options,
  ];
}

/** Return the arguments of `iarnet providers set` that turn `provider` into the input. */
export function buildEditCommand(
  provider: Pick<Schemas["ComputeResource"], "id" | "description" | "location" | "tags">,
  details: Details,
  options: Options,
): CliArgument[] {
  const { name, description, location, labels, credentials } = buildChanges(details, options);
  const tags = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  const removed = provider.tags.map((tag) => tag.replace(/=.*/, "")).filter((key) => !Object.hasOwn(labels, key));
  return [
    ...["providers", "set", provider.id, "--title", name],
    ...(description === provider.description ? [] : ["--description", description]),
    ...(location === provider.location ? [] : ["--location", location]),
    ...tags.filter((tag) => !provider.tags.includes(tag)).flatMap((tag) => ["--label", tag]),
    ...removed.flatMap((key) => ["--remove-label", key]),
    ...Object.keys(credentials)
      .filter(isOptionKey)
      .flatMap((key) => ["--credential", `${key}=@${OPTION_FILES[key]}`]),
  ];
}

function normalizeDetails({ name, description, location, labels }: Details) {
  return {
    name: name.trim(),
    description: description.trim(),
    location: location.trim(),
    labels: parseLabels(labels) ?? {},
  };
}

function pickOptions(options: Options, keys: readonly OptionKey[]): Record<string, string> {
  return Object.fromEntries(keys.map((key) => [key, options[key]?.trim() ?? ""]).filter(([, value]) => value));
}

function slugify(text: string): string {
  const words = text.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  return words.join("-").slice(0, 63);
}
