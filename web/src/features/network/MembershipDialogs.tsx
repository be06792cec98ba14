import { useState } from "react";
import { api } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, toast } from "@/components";
import { useT } from "./locales";
import { changeNetwork } from "./queries";
import type { NewRecoveryKey } from "./RotationDialogs";

/** Confirm that this node creates a network, and pass on its recovery key. */
export function CreateNetworkDialog({
  onCreated,
  onClose,
}: {
  onCreated: (key: NewRecoveryKey) => void;
  onClose: () => void;
}) {
  const t = useT();
  async function create() {
    const { recovery_key } = await changeNetwork(api.POST("/api/v1/network/init"));
    toast.success(t("create.done"));
    onCreated({ recovery_key });
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("create.action")}
      description={t("create.description")}
      confirmLabel={t("create.action")}
      cli={["network", "create"]}
      onConfirm={create}
    />
  );
}

/** Ask for a join token, and redeem it. The copied command reads the token from standard input. */
export function JoinNetworkDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [token, setToken] = useState("");
  async function join() {
    await changeNetwork(api.POST("/api/v1/network/join", { body: { token: token.trim() } }));
    toast.success(t("join.done"));
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("join.action")}
      description={t("join.description")}
      confirmLabel={t("join.action")}
      disabled={!token.trim()}
      cli={["network", "join", "-"]}
      onConfirm={join}
    >
      <Field label={t("join.token")}>
        <Input className="font-mono" placeholder="iarnet1.…" value={token} onChange={(e) => setToken(e.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

/** Confirm that this node leaves its network. */
export function LeaveNetworkDialog({ isAdmin, onClose }: { isAdmin: boolean; onClose: () => void }) {
  const t = useT();
  const [force, setForce] = useState(false);
  async function leave() {
    await changeNetwork(api.POST("/api/v1/network/leave", { body: { force } }));
    toast.success(t("leave.done"));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("leave.action")}
      description={t("leave.description")}
      confirmLabel={t("leave.action")}
      cli={["network", "leave", force && "--force"]}
      onConfirm={leave}
    >
      {isAdmin && <Checkbox label={t("leave.force")} checked={force} onCheckedChange={setForce} />}
    </ConfirmDialog>
  );
}
