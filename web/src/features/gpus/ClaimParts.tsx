import { useState } from "react";
import { api } from "@/api/client";
import { Badge, ConfirmDialog, Field, Input, StatusDot, type Tone, toast } from "@/components";
import { isInRange, NUMBER_RANGES } from "@/features/tasks/form";
import { useT } from "./locales";
import { type Claim, selectClaim } from "./queries";

const MIB = 2 ** 20;

const TONES: Record<Claim["status"]["phase"], Tone> = {
  Pending: "warning",
  Scheduled: "info",
  Running: "success",
  Stopping: "info",
  Stopped: "neutral",
  Failed: "danger",
};

/** An action on a claim that awaits the user's confirmation. */
export interface PendingAction {
  action: "stop" | "start" | "delete";
  claim: Claim;
}

/** Return a claim's name, or else its ID. */
export function getClaimName({ id, spec }: Claim): string {
  return spec.container.name ?? id;
}

/** Show a claim's phase. */
export function PhaseBadge({ claim: { status } }: { claim: Claim }) {
  const t = useT();
  const tone = TONES[status.phase];
  return (
    <Badge tone={tone} data-status={status.phase}>
      <StatusDot tone={tone} pulse={tone === "info"} />
      {t(`phases.${status.phase}`)}
    </Badge>
  );
}

/** Confirm and perform an action on a claim. */
export function ClaimActionDialog(props: PendingAction & { onClose: () => void; onDone?: () => unknown }) {
  const t = useT();
  const { action, claim } = props;
  const name = getClaimName(claim);
  const [disk, setDisk] = useState("");
  const limit = claim.spec.container.resources.storage_bytes;
  const isChanged = disk.trim() !== "";
  const isValid = !isChanged || isInRange(disk, NUMBER_RANGES.disk);
  const storage_bytes = isChanged && isValid ? Math.round(Number(disk) * MIB) : null;
  async function perform() {
    if (action === "delete") await api.DELETE("/api/v1/claims/{claim_id}", selectClaim(claim.id));
    else if (action === "stop") await api.POST("/api/v1/claims/{claim_id}/stop", selectClaim(claim.id));
    else await api.POST("/api/v1/claims/{claim_id}/start", { ...selectClaim(claim.id), body: { storage_bytes } });
    toast.success(t(`${action}.done`, { name }));
    await props.onDone?.();
  }
  return (
    <ConfirmDialog
      open
      destructive={action !== "start"}
      onOpenChange={props.onClose}
      title={t(`${action}.title`, { name })}
      description={t(`${action}.effect`)}
      confirmLabel={t(`${action}.label`)}
      cli={[
        "claims",
        action === "delete" ? "rm" : action,
        claim.id,
        storage_bytes !== null && `--storage=${Number(disk)}Mi`,
      ]}
      disabled={!isValid}
      onConfirm={perform}
    >
      {action === "start" && (
        <Field label={t("start.disk")} hint={t("start.diskHint")} error={!isValid && t("start.diskError")}>
          <Input
            inputMode="decimal"
            value={disk}
            placeholder={String(limit / MIB)}
            onChange={(event) => setDisk(event.target.value)}
          />
        </Field>
      )}
    </ConfirmDialog>
  );
}
