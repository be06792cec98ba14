import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Alert, Checkbox, ConfirmDialog, Field, InlineCode, Input, toast } from "@/components";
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
  const plan = useQuery({
    queryKey: ["leave-plan"],
    queryFn: () => unwrap(api.GET("/api/v1/network/leave-plan")),
    gcTime: 0,
  });
  const work = plan.data ? [...plan.data.held, ...plan.data.on_peers] : [];
  async function leave() {
    await changeNetwork(api.POST("/api/v1/network/leave", { body: { force, strand_work: work.length > 0 } }));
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
      disabled={plan.isPending}
      onConfirm={leave}
    >
      {work.length > 0 && (
        <Alert tone="warning" title={t("leave.stranded")}>
          {work.map(({ message, hint }) => (
            <p key={message}>
              {message} <InlineCode text={hint} />
            </p>
          ))}
        </Alert>
      )}
      {isAdmin && <Checkbox label={t("leave.force")} checked={force} onCheckedChange={setForce} />}
    </ConfirmDialog>
  );
}
