import { useState } from "react";
import { api } from "@/api/client";
import { ConfirmDialog, Field, Input, toast } from "@/components";
import { useT } from "./locales";
import { type NetworkNode, toOperand } from "./nodes";
import { changeNetwork } from "./queries";

/** Ask for a node's address, and contact it. */
export function AddPeerDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [text, setText] = useState("");
  const address = text.trim();
  async function add() {
    const { info } = await changeNetwork(api.POST("/api/v1/peers", { body: { address } }));
    toast.success(t("add.done", { name: info.name || address }));
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("add.action")}
      description={t("add.description")}
      confirmLabel={t("add.action")}
      disabled={!address}
      cli={["network", "peers", "add", ...toOperand(address || "HOST:PORT")]}
      onConfirm={add}
    >
      <Field label={t("add.address")} hint={t("add.hint")}>
        <Input className="font-mono" placeholder="host:50051" value={text} onChange={(e) => setText(e.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

/** Confirm that a peer is forgotten. */
export function RemovePeerDialog({ node: { id, name }, onClose }: { node: NetworkNode; onClose: () => void }) {
  const t = useT();
  async function remove() {
    const { is_listed } = await changeNetwork(api.DELETE("/api/v1/peers/{peer}", { params: { path: { peer: id } } }));
    toast.success(t(is_listed ? "peer.stillListed" : "peer.removed", { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("peer.removeTitle", { name })}
      description={t("peer.removeDescription")}
      confirmLabel={t("peer.remove")}
      cli={["network", "peers", "rm", ...toOperand(id)]}
      onConfirm={remove}
    />
  );
}

/** Confirm that a member is excluded from the network permanently. */
export function RevokePeerDialog({ node: { id, name }, onClose }: { node: NetworkNode; onClose: () => void }) {
  const t = useT();
  async function revoke() {
    const { warnings } = await changeNetwork(api.POST("/api/v1/network/revocations", { body: { node: id } }));
    if (warnings.length) toast.info(t("peer.revoked", { name }), warnings.join(" "));
    else toast.success(t("peer.revoked", { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("peer.revokeTitle", { name })}
      description={t("peer.revokeDescription")}
      confirmLabel={t("peer.revoke")}
      confirmText={name}
      cli={["network", "revoke", ...toOperand(id)]}
      onConfirm={revoke}
    />
  );
}
