import { Badge, StatusDot, type Tone } from "@/components";
import { Limits } from "@/features/tasks/TaskParts";
import { useT } from "./locales";
import type { Allocation } from "./queries";

export const MIB = 2 ** 20;

const TONES: Record<Allocation["status"], Tone> = {
  pending: "warning",
  active: "success",
  released: "neutral",
  expired: "neutral",
  timed_out: "danger",
};

/** An action on an allocation that awaits the user's confirmation. */
export interface PendingAction {
  action: "renew" | "release";
  allocation: Allocation;
}

/** Return an allocation's name, or else its ID. */
export function getAllocationName({ name, allocation_id }: Allocation): string {
  return name ?? allocation_id;
}

/** Show an allocation's status. */
export function AllocationBadge({ allocation: { status } }: { allocation: Allocation }) {
  const t = useT();
  return (
    <Badge tone={TONES[status]} data-status={status}>
      <StatusDot tone={TONES[status]} />
      {t(`statuses.${status}`)}
    </Badge>
  );
}

/** Show the capacity that an allocation holds or asks for. */
export function AllocationCapacity({ allocation }: { allocation: Allocation }) {
  const { cpu_cores, memory_mb, storage_mb, gpus } = allocation.allocated_resources;
  const sizes = { memory_bytes: MIB * memory_mb, storage_bytes: MIB * storage_mb };
  return <Limits resources={{ ...sizes, cpu_millis: 1000 * cpu_cores, gpu_millis: 1000 * gpus }} />;
}
