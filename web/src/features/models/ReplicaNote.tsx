import { InlineCode, Meter } from "@/components";
import { useT } from "./locales";
import { type Replica, useServerLookup } from "./queries";

/** Show why a replica is not ready, with the next step or the progress of its download. */
export function ReplicaNote({ replica }: { replica: Replica }) {
  const t = useT();
  const preparation = useServerLookup()(replica)?.preparation;
  if (!replica.message) return null;
  return (
    <div className="mt-1 flex max-w-sm min-w-40 flex-col gap-1">
      <p className="text-xs text-muted wrap-anywhere">
        <InlineCode text={replica.message} />
      </p>
      {preparation && (
        <Meter
          tone="accent"
          label={t("weights", { name: replica.server })}
          value={preparation.step === "starting" ? 1 : preparation.done_bytes / (preparation.total_bytes || 1)}
        />
      )}
    </div>
  );
}
