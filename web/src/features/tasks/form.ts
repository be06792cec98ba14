/** The input of the form for a new task, and its conversion from and to a task's specification. */

import type { Schemas } from "@/api/client";
import { parseLabels } from "@/features/providers/form";
import { splitCommand } from "@/features/terminal/command";
import { formatCommand, type TaskSpec } from "./tasks";

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** The numeric fields, each with its minimum, its maximum and whether it is whole. An empty field means the default. */
export const NUMBER_RANGES = {
  cpu: [0.01, 1e6, false],
  memory: [8, 1e9, false],
  disk: [0, 1e9, false],
  bandwidth: [0, 1e6, false],
  shm: [1, 1e9, false],
  pids: [1, 65_536, true],
  gpu: [0, 1000, false],
  gpuMemory: [0, 1e6, false],
  maxPrice: [0, 1e9, false],
  timeout: [0, 365 * 86400, false],
  bootTimeout: [0, 86400, false],
  gracePeriod: [0, 120, false],
  retries: [0, 20, true],
  checkpointInterval: [1, 365 * 86400, false],
  priority: [-1000, 1000, true],
  count: [1, 1000, true],
} as const;

const TEXT_FIELDS = [
  "name",
  "image",
  "ref",
  "credential",
  "subdir",
  "command",
  "entrypoint",
  "workingDir",
  "user",
  "volumes",
  "models",
  "cloudInit",
  "ports",
  "regions",
  "labels",
  "gpuModels",
  "devices",
  "allocation",
  "pool",
  "group",
  "affinity",
  "antiAffinity",
  "data",
  "checkpointTarget",
] as const;

export type NumberName = keyof typeof NUMBER_RANGES;
export type TextName = (typeof TEXT_FIELDS)[number];
export type NumberRange = readonly [min: number, max: number, isWhole: boolean];
export type SpecInput = Schemas["TaskSpecInput"];

/** An environment variable. The `value` of a secret one is the name of a stored secret. */
export interface Variable {
  name: string;
  value: string;
  isSecret: boolean;
}

/** CPU is in cores, memory and disk in MiB, GPU memory in GiB, bandwidth in Mbit/s, and times in seconds. */
export interface TaskForm extends Record<NumberName | TextName, string> {
  type: TaskSpec["type"];
  cleanup: "" | "true" | "false";
  variables: readonly Variable[];
  providers: readonly string[];
  dependencies: readonly string[];
  inputs: readonly Schemas["TaskInputInput"][];
  outputs: boolean;
  policy: NonNullable<TaskSpec["placement"]["policy"]> | "";
  spread: Exclude<TaskSpec["placement"]["spread"], boolean> | "";
  gang: boolean;
  preemptible: boolean;
  /** The form has no fields for these, but keeps those of a template or an earlier task. */
  options: SpecInput["options"];
  failover: boolean;
}

type Message =
  | "required"
  | "name"
  | "quote"
  | "range"
  | "ports"
  | "volumes"
  | "labels"
  | "cloudInit"
  | "variables"
  | "secret"
  | "share"
  | "noGpu"
  | "devices";
export type FormErrors = Partial<Record<keyof TaskForm, Message>>;

const NUMBER_NAMES = Object.keys(NUMBER_RANGES) as NumberName[];
const BLANKS = Object.fromEntries([...NUMBER_NAMES, ...TEXT_FIELDS].map((name) => [name, ""]));

export const EMPTY_FORM: TaskForm = {
  ...(BLANKS as Record<NumberName | TextName, string>),
  type: "container",
  cleanup: "",
  variables: [],
  providers: [],
  dependencies: [],
  inputs: [],
  outputs: false,
  policy: "",
  spread: "",
  gang: false,
  preemptible: true,
  options: undefined,
  failover: true,
};

const TYPE_FIELDS: Record<TaskForm["type"], readonly (keyof TaskForm)[]> = {
  container: [
    ...(["image", "entrypoint", "workingDir", "user", "bandwidth", "shm", "pids", "options"] as const),
    ...(["volumes", "models", "gpu", "gpuModels", "gpuMemory", "devices"] as const),
  ],
  process: [],
  vm: ["image", "cloudInit", "ports", "bootTimeout"],
};

const ARRAY_FIELDS: readonly (keyof TaskForm)[] = ["gang", "spread"];
const PLACEMENT_FIELDS: readonly (keyof TaskForm)[] = [
  ...ARRAY_FIELDS,
  ...(["providers", "regions", "labels", "pool", "group", "policy", "maxPrice"] as const),
  ...(["affinity", "antiAffinity", "data", "preemptible"] as const),
];

const SOURCE_FIELDS: readonly (keyof TaskForm)[] = ["ref", "credential", "subdir"];

/** Return whether the image field of a container holds a Git URL or an upload, from which the image is built. */
export function hasSource({ type, image }: Pick<TaskForm, "type" | "image">): boolean {
  return type === "container" && /^(?:[a-z+]+:\/\/|git@(?!sha256:)|upload:.*\/)/.test(image.trim());
}

/** Return whether a field applies, given the task's type, its array size and its allocation. */
export function isApplicable(name: keyof TaskForm, form: TaskForm): boolean {
  const { type, image, count, allocation } = form;
  if (name === "failover") return Number(form.retries) > 0;
  if (name === "checkpointTarget") return type === "container";
  if (name === "checkpointInterval") return type === "container" && !!form.checkpointTarget.trim();
  if (SOURCE_FIELDS.includes(name)) return hasSource({ type, image });
  // An allocation has already been placed, and is preempted as a whole.
  if (allocation && PLACEMENT_FIELDS.includes(name)) return false;
  if (ARRAY_FIELDS.includes(name)) return Number(count) > 1;
  return TYPE_FIELDS[type].includes(name) || !Object.values(TYPE_FIELDS).some((names) => names.includes(name));
}

/** Return the input that describes a specification. */
export function fillForm(spec: TaskSpec): TaskForm {
  const { resources, devices, placement } = spec;
  const show = (value: number | null, unit = 1) => (value === null ? "" : String(value / unit));
  const listVariables = (values: Record<string, string>, isSecret: boolean) =>
    Object.entries(values).map(([name, value]) => ({ name, value, isSecret }));
  return {
    type: spec.type,
    name: spec.name ?? "",
    image: spec.source?.url ?? spec.image,
    ref: spec.source?.ref ?? "",
    credential: spec.source?.credential ?? "",
    subdir: spec.source?.subdir ?? "",
    command: formatCommand(spec.command),
    // An empty word clears the image's entrypoint, as in `docker run --entrypoint ""`.
    entrypoint: spec.entrypoint ? formatCommand(spec.entrypoint) || "''" : "",
    workingDir: spec.working_dir ?? "",
    user: spec.user ?? "",
    volumes: spec.volumes.map(formatVolume).join("\n"),
    models: spec.models.join("\n"),
    cloudInit: spec.vm.cloud_init,
    bootTimeout: show(spec.vm.boot_timeout_s),
    ports: spec.ports.map(formatPort).join(", "),
    cpu: show(resources.cpu_millis, 1000),
    memory: show(resources.memory_bytes, MIB),
    disk: show(resources.storage_bytes || null, MIB),
    bandwidth: show(resources.bandwidth_bps || null, 1e6),
    shm: show(spec.shm_bytes || null, MIB),
    pids: show(spec.pids_limit || null),
    options: spec.options,
    gpu: show(resources.gpu_millis || null, 1000),
    gpuModels: devices.gpu_models.join(", "),
    gpuMemory: show(devices.gpu_memory_bytes || null, GIB),
    devices: formatPairs(devices.counts).join(", "),
    timeout: show(spec.timeout_s),
    gracePeriod: show(spec.stop_grace_period_s),
    retries: show(spec.retries || null),
    failover: spec.failover,
    checkpointTarget: spec.checkpoint_target ?? "",
    checkpointInterval: show(spec.checkpoint_interval_s),
    priority: show(spec.priority || null),
    count: spec.count > 1 ? String(spec.count) : "",
    cleanup: spec.cleanup === null ? "" : `${spec.cleanup}`,
    variables: [...listVariables(spec.env, false), ...listVariables(spec.secrets, true)],
    providers: placement.providers,
    regions: placement.regions.join(", "),
    labels: formatPairs(placement.labels).join("\n"),
    allocation: spec.allocation ?? "",
    pool: placement.pool ?? "",
    group: placement.group ?? "",
    policy: placement.policy ?? "",
    maxPrice: show(placement.max_price),
    affinity: placement.affinity.join(", "),
    antiAffinity: placement.anti_affinity.join(", "),
    data: placement.data.join(", "),
    spread: placement.spread === true ? "node" : placement.spread || "",
    gang: spec.gang,
    preemptible: spec.preemptible,
    dependencies: spec.depends_on,
    inputs: spec.inputs,
    outputs: spec.outputs,
  };
}

/** Return the problems of the input, by field. Fields that do not apply are ignored. */
export function validateForm(input: TaskForm): FormErrors {
  const form = clearInapplicable(input);
  const errors: FormErrors = {};
  if (form.name.trim() && !isValidName(form.name.trim())) errors.name = "name";
  const required = form.type === "process" ? "command" : "image";
  if (!form[required].trim()) errors[required] = "required";
  for (const name of ["command", "entrypoint"] as const) {
    if (!splitCommand(form[name])) errors[name] = "quote";
  }
  for (const name of NUMBER_NAMES) {
    if (!isInRange(form[name], NUMBER_RANGES[name])) errors[name] = "range";
  }
  const gpus = Number(form.gpu);
  if (gpus > 1 && !Number.isInteger(gpus)) errors.gpu ??= "share";
  if (!gpus && (form.gpuModels.trim() || Number(form.gpuMemory))) errors.gpu ??= "noGpu";
  if (!parseDeviceCounts(form.devices)) errors.devices = "devices";
  if (splitList(form.ports).some((text) => !parsePort(text))) errors.ports = "ports";
  if (!parseVolumes(form.volumes)) errors.volumes = "volumes";
  if (!parseLabels(form.labels)) errors.labels = "labels";
  if (form.cloudInit.trim() && !/^#(cloud-config\r?\n|!)/.test(form.cloudInit)) errors.cloudInit = "cloudInit";
  const invalid = form.variables.map((_, index) => checkVariable(form.variables, index)).find(Boolean);
  if (invalid) errors.variables = invalid;
  return errors;
}

/** Return whether text is empty or a number in the range. */
export function isInRange(text: string, [min, max, isWhole]: NumberRange): boolean {
  const value = Number(text);
  return !text.trim() || (value >= min && value <= max && (!isWhole || Number.isInteger(value)));
}

/** Return whether text is valid as the name of a task or a template. */
export function isValidName(text: string): boolean {
  return /^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/.test(text);
}

/** Return the problem of one variable, if any. A blank row has none. */
export function checkVariable(variables: readonly Variable[], index: number): "variables" | "secret" | undefined {
  const { name = "", value, isSecret } = variables[index] ?? {};
  if (!name && !value) return undefined;
  const isRepeated = variables.findIndex((other) => other.name === name) < index;
  if (isRepeated || !/^[A-Za-z_][A-Za-z0-9_.-]*$/.test(name)) return "variables";
  return isSecret && !value ? "secret" : undefined;
}

/** Return the specification for valid input. An empty field is left out, so that the node's default applies. */
export function buildSpec(input: TaskForm): SpecInput {
  const form = clearInapplicable(input);
  const read = (name: NumberName) => (form[name].trim() ? Number(form[name]) : undefined);
  const scale = (name: NumberName, unit: number) =>
    form[name].trim() ? Math.round(Number(form[name]) * unit) : undefined;
  const pickVariables = (isSecret: boolean) =>
    Object.fromEntries(
      form.variables.filter((each) => each.name && each.isSecret === isSecret).map(({ name, value }) => [name, value]),
    );
  const entrypoint = form.entrypoint.trim() ? (splitCommand(form.entrypoint) ?? []) : undefined;
  return {
    name: form.name.trim() || undefined,
    type: form.type,
    image: hasSource(form) ? "" : form.image.trim(),
    source: hasSource(form) ? buildSource(form) : undefined,
    command: splitCommand(form.command) ?? [],
    entrypoint: entrypoint?.join("") === "" ? [] : entrypoint,
    working_dir: form.workingDir.trim() || undefined,
    user: form.user.trim() || undefined,
    shm_bytes: scale("shm", MIB),
    pids_limit: read("pids"),
    options: form.options,
    volumes: parseVolumes(form.volumes) ?? [],
    models: form.models.split("\n").flatMap((line) => line.trim() || []),
    env: pickVariables(false),
    secrets: pickVariables(true),
    vm: { cloud_init: form.cloudInit.trim() && form.cloudInit, boot_timeout_s: read("bootTimeout") },
    ports: splitList(form.ports).flatMap((text) => parsePort(text) ?? []),
    resources: {
      cpu_millis: scale("cpu", 1000),
      memory_bytes: scale("memory", MIB),
      storage_bytes: scale("disk", MIB),
      gpu_millis: scale("gpu", 1000),
      bandwidth_bps: scale("bandwidth", 1e6),
    },
    devices: {
      gpu_models: splitList(form.gpuModels),
      gpu_memory_bytes: scale("gpuMemory", GIB),
      counts: parseDeviceCounts(form.devices) ?? {},
    },
    placement: {
      providers: [...form.providers],
      regions: splitList(form.regions),
      labels: parseLabels(form.labels) ?? {},
      pool: form.pool || undefined,
      group: form.group || undefined,
      policy: form.policy || undefined,
      max_price: read("maxPrice"),
      affinity: splitList(form.affinity),
      anti_affinity: splitList(form.antiAffinity),
      data: splitList(form.data),
      spread: form.spread || undefined,
    },
    allocation: form.allocation || undefined,
    gang: form.gang,
    preemptible: form.preemptible,
    timeout_s: read("timeout"),
    stop_grace_period_s: read("gracePeriod"),
    retries: read("retries"),
    failover: form.failover ? undefined : false,
    checkpoint_target: form.checkpointTarget.trim() || undefined,
    checkpoint_interval_s: read("checkpointInterval"),
    priority: read("priority"),
    count: read("count"),
    cleanup: form.cleanup ? form.cleanup === "true" : undefined,
    depends_on: [...form.dependencies],
    inputs: [...form.inputs],
    outputs: form.outputs,
  };
}

/** Return the names of the `{{name}}` placeholders that a template with this specification has, once each. */
export function listPlaceholders({ command = [], env = {} }: SpecInput): string[] {
  const matches = [...command, ...Object.values(env)].flatMap((text) => [
    ...text.matchAll(/\{\{ *([A-Za-z_]\w{0,63}) *\}\}/g),
  ]);
  return [...new Set(matches.map(([, name = ""]) => name))];
}

/** Format a forwarded port as `[[HOST_IP:][HOST_PORT]:]PORT`, like Docker. */
export function formatPort({ port, host_port, host_ip }: Schemas["ForwardedPortInput"]): string {
  return `${host_ip ?? ""}:${host_port ?? ""}:${port}`.replace(/^:+/, "");
}

/** Format a mount as `SOURCE:PATH[:ro]`, like Docker. */
export function formatVolume({ name, host_path, path, read_only }: Schemas["TaskVolumeInput"]): string {
  return `${name ?? host_path}:${path}${read_only ? ":ro" : ""}`;
}

/** Format a mapping as a list of `key=value`. */
export function formatPairs(pairs: Readonly<Record<string, string | number>> = {}): string[] {
  return Object.entries(pairs).map(([key, value]) => `${key}=${value}`);
}

/** Parse a port in the format of `formatPort`. Return null if it is invalid. */
export function parsePort(text: string): Schemas["ForwardedPortInput"] | null {
  const [, host_ip, hostPort, port] = /^(?:(?:(\d+(?:\.\d+){3}):)?(\d*):)?(\d+)$/.exec(text) ?? [];
  const isValid = port && [port, hostPort || port].map(Number).every((number) => number >= 1 && number <= 65535);
  return isValid ? { port: Number(port), host_port: Number(hostPort) || undefined, host_ip } : null;
}

function parseVolumes(text: string): Schemas["TaskVolumeInput"][] | null {
  const volumes: Schemas["TaskVolumeInput"][] = [];
  for (const line of text.split("\n").flatMap((each) => each.trim() || [])) {
    const [, source = "", path = "", mode] = /^([^:]+):(\/[^:]+)(:ro)?$/.exec(line) ?? [];
    if (source.startsWith("/")) volumes.push({ name: null, host_path: source, path, read_only: true });
    else if (isValidName(source)) volumes.push({ name: source, host_path: null, path, read_only: !!mode });
    else return null;
  }
  return volumes;
}

function buildSource({ image, ref, credential, subdir }: TaskForm): SpecInput["source"] {
  return { url: image.trim(), ref: ref.trim(), credential: credential.trim() || undefined, subdir: subdir.trim() };
}

function parseDeviceCounts(text: string): Record<string, number> | null {
  const counts = new Map<string, number>();
  for (const item of splitList(text)) {
    const [, kind, count] = /^([a-z][a-z0-9-]{0,31})=([1-9]\d{0,3})$/.exec(item) ?? [];
    if (!kind || kind === "gpu" || counts.has(kind)) return null;
    counts.set(kind, Number(count));
  }
  return Object.fromEntries(counts);
}

/** Split text at commas, and drop the empty items. */
export function splitList(text: string): string[] {
  return text.split(",").flatMap((item) => item.trim() || []);
}

function clearInapplicable(form: TaskForm): TaskForm {
  const others = Object.entries(EMPTY_FORM).filter(([name]) => !isApplicable(name as keyof TaskForm, form));
  return { ...form, ...Object.fromEntries(others) };
}
