/** The `iarnet` commands that are equivalent to the actions on the pages. */

import type { CliArgument } from "@/lib/cli";
import { formatPairs, formatPort, formatVolume, type SpecInput } from "./form";
import { FILTERS, type Filter } from "./tasks";

const MIB = 2 ** 20;

/** Return the arguments of `iarnet tasks ls`. */
export function buildListCommand(filter: Filter, search: string): CliArgument[] {
  return ["tasks", "ls", ...repeat("--state", FILTERS[filter]), ...option("--search", search || undefined)];
}

/** Return the arguments of `iarnet run`. Uploads and cloud-init data appear as the names of local files. */
export function buildRunCommand(spec: SpecInput): CliArgument[] {
  const { type, placement = {}, vm = {}, inputs = [] } = spec;
  // `--entrypoint` takes only the program, so its arguments precede the command.
  const [program = "", ...leading] = spec.entrypoint ?? [];
  const command = [...leading, ...(spec.command ?? [])];
  return [
    "run",
    ...option("--type", type === "container" ? undefined : type),
    ...buildDemandOptions(spec),
    ...repeat("--env", formatPairs(spec.env)),
    ...repeat("--secret", formatPairs(spec.secrets)),
    ...repeat("--model", spec.models ?? []),
    ...option("--entrypoint", spec.entrypoint && program),
    ...option("--workdir", spec.working_dir),
    ...option("--user", spec.user),
    ...option("--shm-size", formatSize(spec.shm_bytes)),
    ...option("--pids-limit", spec.pids_limit || undefined),
    ...repeat(
      "--ulimit",
      Object.entries(spec.options?.ulimits ?? {}).map(([name, { soft, hard }]) => `${name}=${soft}:${hard}`),
    ),
    ...repeat("--volume", spec.volumes?.map(formatVolume)),
    ...option("--cloud-init", vm.cloud_init ? "user-data" : undefined),
    ...option("--boot-timeout", formatSeconds(vm.boot_timeout_s)),
    ...repeat("--publish", spec.ports?.map(formatPort)),
    ...inputs.flatMap(({ name, task }) =>
      task ? ["--input-from", name ? `${task}:${name}` : task] : ["--input", name ? `${name}:${name}` : "."],
    ),
    spec.outputs && "--keep-outputs",
    ...option("--timeout", formatSeconds(spec.timeout_s)),
    ...option("--stop-grace-period", formatSeconds(spec.stop_grace_period_s)),
    ...option("--retries", spec.retries || undefined),
    spec.failover === false && "--no-failover",
    ...option("--checkpoint-target", spec.checkpoint_target),
    ...option("--checkpoint-interval", formatSeconds(spec.checkpoint_interval_s)),
    ...option("--count", spec.count === 1 ? undefined : spec.count),
    spec.gang && "--gang",
    ...option("--spread", placement.spread === true ? "node" : placement.spread || undefined),
    typeof spec.cleanup === "boolean" && (spec.cleanup ? "--cleanup" : "--no-cleanup"),
    ...option("--allocation", spec.allocation),
    ...repeat("--affinity", placement.affinity),
    ...repeat("--anti-affinity", placement.anti_affinity),
    ...repeat("--data", placement.data),
    ...repeat("--depends-on", spec.depends_on),
    ...(type === "process" ? [command[0] ?? "PROGRAM", ...command.slice(1)] : [...buildOrigin(spec), ...command]),
  ];
}

function buildOrigin({ image, source }: SpecInput): CliArgument[] {
  if (!source) return [image || "IMAGE"];
  if (source.url.startsWith("upload:")) return ["."];
  return [
    ...option("--ref", source.ref || undefined),
    ...option("--credential", source.credential),
    ...option("--subdir", source.subdir || undefined),
    source.url,
  ];
}

/** Return the options that the commands for tasks, claims and allocations share. */
export function buildDemandOptions(spec: SpecInput): CliArgument[] {
  const { resources = {}, devices = {}, placement = {} } = spec;
  return [
    ...option("--name", spec.name),
    ...option("--cpu", resources.cpu_millis && resources.cpu_millis / 1000),
    ...option("--memory", formatSize(resources.memory_bytes)),
    ...option("--storage", formatSize(resources.storage_bytes)),
    ...option("--bandwidth", resources.bandwidth_bps ? `${resources.bandwidth_bps / 1e6}Mbit` : undefined),
    ...option("--gpus", resources.gpu_millis ? resources.gpu_millis / 1000 : undefined),
    ...repeat("--gpu-model", devices.gpu_models),
    ...option("--gpu-memory", formatSize(devices.gpu_memory_bytes)),
    ...repeat("--device", formatPairs(devices.counts)),
    ...option("--priority", spec.priority || undefined),
    spec.preemptible === false && "--no-preemptible",
    ...repeat("--provider", placement.providers),
    ...repeat("--region", placement.regions),
    ...repeat("--label", formatPairs(placement.labels)),
    ...option("--pool", placement.pool),
    ...option("--group", placement.group),
    ...option("--policy", placement.policy),
    ...option("--max-price", placement.max_price),
  ];
}

/** Return an option with its value, or nothing if there is no value. */
export function option(name: string, value: string | number | null | undefined): CliArgument[] {
  return value === null || value === undefined ? [] : [name, value];
}

/** Return an option once for each value. */
export function repeat(name: string, values: readonly string[] = []): CliArgument[] {
  return values.flatMap((value) => [name, value]);
}

function formatSize(bytes: number | undefined): string | undefined {
  if (!bytes) return undefined;
  return bytes % MIB ? `${bytes}B` : `${bytes / MIB}Mi`;
}

/** Format seconds as the value of an option. */
export function formatSeconds(seconds: number | null | undefined): string | undefined {
  return typeof seconds === "number" ? `${seconds}s` : undefined;
}
