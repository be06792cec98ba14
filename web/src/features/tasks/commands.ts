/** The `iarnet` commands that are equivalent to the actions on the pages. */

import type { CliArgument } from "@/lib/cli";
import { formatPairs, formatPort, type SpecInput } from "./form";
import { FILTERS, type Filter } from "./tasks";

const MIB = 2 ** 20;

/** Return the arguments of `iarnet tasks ls`. */
export function buildListCommand(filter: Filter, search: string): CliArgument[] {
  return ["tasks", "ls", ...repeat("--state", FILTERS[filter]), ...option("--search", search || undefined)];
}

/** Return the arguments of `iarnet run`. Uploads and cloud-init data appear as the names of local files. */
export function buildRunCommand(spec: SpecInput): CliArgument[] {
  const { type, resources = {}, placement = {}, vm = {}, inputs = [] } = spec;
  // `--entrypoint` takes only the program, so its arguments precede the command.
  const [program = "", ...leading] = spec.entrypoint ?? [];
  const command = [...leading, ...(spec.command ?? [])];
  return [
    "run",
    ...option("--type", type === "container" ? undefined : type),
    ...option("--name", spec.name),
    ...option("--cpu", resources.cpu_millis && resources.cpu_millis / 1000),
    ...option("--memory", formatSize(resources.memory_bytes)),
    ...option("--storage", formatSize(resources.storage_bytes)),
    ...option("--gpu", resources.gpu_millis ? resources.gpu_millis / 1000 : undefined),
    ...repeat("--env", formatPairs(spec.env)),
    ...repeat("--secret", formatPairs(spec.secrets)),
    ...option("--entrypoint", spec.entrypoint && program),
    ...option("--workdir", spec.working_dir),
    ...option("--user", spec.user),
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
    ...option("--priority", spec.priority || undefined),
    ...option("--count", spec.count === 1 ? undefined : spec.count),
    typeof spec.cleanup === "boolean" && (spec.cleanup ? "--cleanup" : "--no-cleanup"),
    ...repeat("--provider", placement.providers),
    ...repeat("--region", placement.regions),
    ...repeat("--label", formatPairs(placement.labels)),
    ...repeat("--depends-on", spec.depends_on),
    ...(type === "process" ? [command[0] ?? "PROGRAM", ...command.slice(1)] : [spec.image || "IMAGE", ...command]),
  ];
}

function option(name: string, value: string | number | null | undefined): CliArgument[] {
  return value === null || value === undefined ? [] : [name, value];
}

function repeat(name: string, values: readonly string[] = []): CliArgument[] {
  return values.flatMap((value) => [name, value]);
}

function formatSize(bytes: number | undefined): string | undefined {
  if (!bytes) return undefined;
  return bytes % MIB ? `${bytes}B` : `${bytes / MIB}Mi`;
}

function formatSeconds(seconds: number | null | undefined): string | undefined {
  return typeof seconds === "number" ? `${seconds}s` : undefined;
}
