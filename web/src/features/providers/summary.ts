import type { Schemas } from "@/api/client";
import { formatBytes, formatCores, formatNumber } from "@/lib/format";

type Provider = Schemas["ComputeResource"];

/** What a provider offers. The API counts cores, GiB and devices. */
export type AmountKind = Provider["unmeasured"][number];

/** Add up an amount over the connected providers, each machine once. */
export function sumAmount(providers: readonly Provider[], kind: AmountKind): { total: number; used: number } {
  const amounts = providers
    .filter((each) => each.status === "connected" && each.counts_in_total)
    .map((each) => each[kind]);
  return {
    total: amounts.reduce((sum, each) => sum + (each?.total ?? 0), 0),
    used: amounts.reduce((sum, each) => sum + (each?.used ?? 0), 0),
  };
}

/** Format an amount with its unit. */
export function formatAmount(kind: AmountKind, value: number): string {
  if (kind === "cpu") return formatCores(value);
  return kind === "gpu" ? formatNumber(value) : formatBytes(value * 2 ** 30);
}

/** Return the providers that contain every word of `search`. `status` is `online`, `offline`, or else any. */
export function filterProviders(providers: readonly Provider[], search: string, status: string): Provider[] {
  const words = search.toLowerCase().split(/\s+/);
  return providers.filter((each) => {
    const text = [each.id, each.name, each.type, each.url, each.location, each.description, ...each.tags].join(" ");
    const excluded = each.status === "connected" ? "offline" : "online";
    return status !== excluded && words.every((word) => text.toLowerCase().includes(word));
  });
}
