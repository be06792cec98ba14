import type { Schemas } from "@/api/client";
import { formatBytes, formatCores, formatNumber } from "@/lib/format";
import { useT } from "./locales";

/** A resource that has a limit. `reading` is null if it is not measured; its `share` is from 0 to 1. */
export interface Gauge {
  name: "cpu" | "memory" | "disk";
  reading: { share: number; detail: string } | null;
}

/** Return a function that describes the CPU, memory and disk of a measurement. */
export function useGauges(): (usage: Schemas["HostUsage"]) => Gauge[] {
  const t = useT();
  const describeMemory = ({ percent, used_bytes, total_bytes }: Schemas["MemoryUsage"]) => ({
    share: percent / 100,
    detail: t("share", { used: formatBytes(used_bytes), total: formatBytes(total_bytes) }),
  });
  // The total includes reserved blocks, so it would contradict the percentage.
  const describeDisk = ({ percent, used_bytes, available_bytes }: Schemas["HostDisk"]) => ({
    share: percent / 100,
    detail: t("space", { used: formatBytes(used_bytes), free: formatBytes(available_bytes) }),
  });
  const describeCpu = ({ percent, cores, load_average }: Schemas["CpuUsage"]) => ({
    share: percent / 100,
    detail: t("load", { cores: formatCores(cores), load: formatNumber(load_average[0] ?? 0, 2) }),
  });
  return ({ cpu, memory, disk }) => [
    { name: "cpu", reading: cpu ? describeCpu(cpu) : null },
    { name: "memory", reading: memory ? describeMemory(memory) : null },
    { name: "disk", reading: disk ? describeDisk(disk) : null },
  ];
}
