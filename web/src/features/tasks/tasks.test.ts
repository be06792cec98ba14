import { expect, test } from "vitest";
import { formatCliCommand } from "@/lib/cli";
import { buildRunCommand } from "./commands";
import { buildSpec, EMPTY_FORM, fillForm, listPlaceholders, type TaskForm, validateForm } from "./form";
import { countTasks, getRepeatableSpec, parseFilter, type Task, type TaskSpec } from "./tasks";

const FORM: TaskForm = { ...EMPTY_FORM, image: "busybox" };
const SPEC: TaskSpec = {
  name: "report",
  type: "container",
  image: "busybox",
  source: null,
  command: ["sh", "-c", "echo 'it''s' \"$A\" \\\nok", ""],
  entrypoint: ["env", "-i"],
  env: { A: "two\nlines" },
  secrets: { TOKEN: "keys/api" },
  models: ["org/Tiny"],
  working_dir: "/tmp",
  user: "nobody",
  shm_bytes: 2 ** 26,
  pids_limit: 700,
  options: {
    ulimits: {},
    tmpfs: { "/scratch": "size=1g" },
    sysctls: {},
    groups: [],
    cap_drop: [],
    extra_hosts: {},
    dns_search: [],
    dns_options: [],
    stop_signal: null,
  },
  vm: { cloud_init: "", boot_timeout_s: null },
  ports: [],
  volumes: [
    { name: "corpus", host_path: null, path: "/data", read_only: false },
    { name: null, host_path: "/srv/images", path: "/images", read_only: true },
  ],
  resources: {
    cpu_millis: 70,
    memory_bytes: 100_000_000,
    storage_bytes: 2 ** 30,
    gpu_millis: 500,
    bandwidth_bps: 1_500_000,
  },
  devices: { gpu_models: ["A100", "H100"], gpu_memory_bytes: 1.5 * 2 ** 30, counts: { fpga: 2 } },
  placement: {
    providers: ["box"],
    regions: ["eu", "us"],
    labels: { disk: "ssd" },
    pool: "training",
    group: "lab",
    spread: "region",
    policy: "cost",
    max_price: 0,
    affinity: ["shop/db", "rack=1"],
    anti_affinity: ["report"],
    data: ["imagenet"],
  },
  allocation: null,
  gang: true,
  preemptible: false,
  timeout_s: 0,
  stop_grace_period_s: 1.5,
  retries: 2,
  failover: false,
  checkpoint_target: "nas",
  checkpoint_interval_s: 30,
  priority: -5,
  cleanup: false,
  count: 3,
  depends_on: ["a1"],
  inputs: [{ name: "data", task: "b2", upload: null }],
  outputs: true,
};

test("a specification passes through the form unchanged", () => {
  const { vm, allocation, source, ...rest } = SPEC;
  expect(validateForm(fillForm(SPEC))).toEqual({});
  expect(buildSpec(fillForm(SPEC))).toEqual({
    ...rest,
    vm: { cloud_init: "" },
  });
  expect(buildSpec(fillForm({ ...SPEC, entrypoint: [] })).entrypoint).toEqual([]);
});

test("fields of another type are neither checked nor sent", () => {
  const form: TaskForm = { ...FORM, type: "process", command: "id", user: "root", ports: "none", entrypoint: "'" };
  expect(validateForm(form)).toEqual({});
  expect(buildSpec(form)).toMatchObject({ image: "", user: undefined, entrypoint: undefined, ports: [] });
});

test("an allocation replaces the placement, and a single task is no gang", () => {
  const member = buildSpec({ ...fillForm(SPEC), allocation: "a1" });
  expect(member).toMatchObject({ allocation: "a1", gang: false, preemptible: true });
  expect(member.placement).toEqual(buildSpec(FORM).placement);
  expect(buildSpec({ ...fillForm(SPEC), count: "" })).toMatchObject({ gang: false, placement: { spread: undefined } });
});

test("devices are checked", () => {
  expect(validateForm({ ...FORM, gpu: "1.5", devices: "gpu=1" })).toEqual({ gpu: "share", devices: "devices" });
  expect(validateForm({ ...FORM, gpuModels: "T4", devices: "a=1, a=2" })).toEqual({ gpu: "noGpu", devices: "devices" });
});

test("each invalid field is reported", () => {
  const variable = { name: "A", value: "", isSecret: false };
  const form = { ...FORM, name: "A b", command: "echo '", cpu: "two", retries: "1.5", variables: [variable, variable] };
  expect(validateForm(form)).toEqual({
    name: "name",
    command: "quote",
    cpu: "range",
    retries: "range",
    variables: "variables",
  });
  expect(validateForm({ ...FORM, variables: [{ ...variable, isSecret: true }] })).toEqual({ variables: "secret" });
  expect(validateForm({ ...FORM, type: "vm", ports: "0", cloudInit: "users: []" })).toEqual({
    ports: "ports",
    cloudInit: "cloudInit",
  });
  expect(validateForm({ ...FORM, type: "process" })).toEqual({ command: "required" });
});

test("ports are written as for Docker", () => {
  expect(buildSpec({ ...FORM, type: "vm", ports: "22, 8080:80, 127.0.0.1::443" }).ports).toEqual([
    { port: 22 },
    { port: 80, host_port: 8080 },
    { port: 443, host_ip: "127.0.0.1" },
  ]);
});

test("the command has only the options that were set", () => {
  const describe = (changes: Partial<TaskForm>) =>
    formatCliCommand(buildRunCommand(buildSpec({ ...FORM, ...changes })));
  expect(describe({})).toBe("iarnet run busybox");
  expect(describe({ type: "process", command: "ls -l", timeout: "0" })).toBe(
    "iarnet run --type process --timeout 0s ls -l",
  );
  expect(describe({ entrypoint: "sh -c", command: "id", memory: "64" })).toBe(
    "iarnet run --memory 64Mi --entrypoint sh busybox -c id",
  );
});

test("a repeated task refers to its inputs by ID", () => {
  const inputs = [
    { name: "data/0", file_set: "outputs.c3" },
    { name: "a.txt", file_set: "ff00" },
  ];
  expect(getRepeatableSpec({ spec: SPEC, inputs } as Task).inputs).toEqual([
    { name: "data/0", task: "c3", upload: null },
    { name: "a.txt", task: null, upload: "ff00" },
  ]);
});

test("placeholders are listed once", () => {
  expect(listPlaceholders({ command: ["{{a}}-{{ b }}", "{{.Id}}"], env: { X: "{{a}}{{c}}" } })).toEqual([
    "a",
    "b",
    "c",
  ]);
});

test("a filter counts all of its states", () => {
  const counts = { failed: 1, lost: 2, queued: 4 };
  expect(["failed", "active", "constructor"].map((name) => countTasks(counts, parseFilter(name)))).toEqual([3, 0, 7]);
});

test("a Git URL in place of the image becomes the source", () => {
  const form = { ...FORM, image: "https://example.com/a.git", ref: "v2", command: "python train.py" };
  const spec = buildSpec(form);
  expect([spec.image, spec.source]).toEqual(["", { url: form.image, ref: "v2", subdir: "" }]);
  expect(formatCliCommand(buildRunCommand(spec))).toContain("--ref v2 https://example.com/a.git python train.py");
  expect(buildSpec({ ...form, image: "git@sha256:0a" }).source).toBeUndefined();
  expect(buildSpec({ ...form, type: "vm" }).source).toBeUndefined();
});
