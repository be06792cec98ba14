import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  Checkbox,
  CodeBlock,
  ConfirmDialog,
  Dialog,
  Field,
  Input,
  Problem,
  StatusBadge,
  toast,
} from "@/components";
import { formatCliCommand } from "@/lib/cli";
import { useT } from "./locales";
import { changeNetwork } from "./queries";

/** A new recovery key, with its public key if other members must be told to trust it. */
export interface NewRecoveryKey {
  recovery_key: string;
  recovery_public_key?: string;
}

/** Let the operator choose the members to keep, and rotate the network's CA. */
export function RotateCaDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [key, setKey] = useState("");
  const [choices, setChoices] = useState<Record<string, boolean>>({});
  // Loaded once, so that the list does not change between the review and the confirmation.
  const { data, error } = useQuery({
    queryKey: ["rotation-candidates"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/network/ca/candidates"))).candidates,
    staleTime: "static",
    gcTime: 0,
  });
  const nodes = data ?? [];
  const isKept = (node: Schemas["RotationCandidate"]) =>
    choices[node.id] ?? (node.status !== "revoked" && !node.needs_confirmation);
  const excluded = nodes.filter((node) => !isKept(node) && node.status !== "revoked");
  async function rotate() {
    const members = nodes.filter(isKept).map(({ id, name, admin }) => ({ id, name, admin }));
    await changeNetwork(api.POST("/api/v1/network/ca/rotate", { body: { recovery_key: key, members } }));
    toast.success(t("rotate.done"));
  }
  return (
    <ConfirmDialog
      open
      destructive
      size="md"
      onOpenChange={onClose}
      title={t("rotate.action")}
      description={t("rotate.description")}
      confirmLabel={t("rotate.action")}
      disabled={!data || !key.trim()}
      cli={["network", "rotate-ca", ...nodes.flatMap((node) => [isKept(node) ? "--keep" : "--exclude", node.id])]}
      onConfirm={rotate}
    >
      {error && <Problem error={error} />}
      {nodes.length > 0 && (
        <fieldset className="space-y-2">
          <legend className="text-[13px] font-medium">{t("rotate.members")}</legend>
          {nodes.map((node) => (
            <div key={node.id} className="flex flex-wrap items-center gap-x-2">
              <Checkbox
                label={node.name}
                checked={isKept(node)}
                onCheckedChange={(checked) => setChoices({ ...choices, [node.id]: checked })}
              />
              <StatusBadge status={node.status} />
              {node.admin && <Badge>{t("roles.admin")}</Badge>}
              {node.needs_confirmation && <Badge tone="warning">{t("rotate.unconfirmed")}</Badge>}
              <code className="w-full pl-6 text-xs text-muted">{node.id}</code>
            </div>
          ))}
        </fieldset>
      )}
      {nodes.some((node) => node.needs_confirmation) && <Alert>{t("rotate.confirmHint")}</Alert>}
      {excluded.length > 0 && (
        <Alert tone="warning">{t("rotate.excluded", { names: excluded.map(({ name }) => name).join(", ") })}</Alert>
      )}
      <Field label={t("recovery.key")}>
        <Input type="password" placeholder="iarnet-recovery.…" value={key} onChange={(e) => setKey(e.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

/** Create a recovery key, or trust one that another node created. */
export function ReplaceRecoveryKeyDialog({
  onCreated,
  onClose,
}: {
  onCreated: (key: NewRecoveryKey) => void;
  onClose: () => void;
}) {
  const t = useT();
  const [publicKey, setPublicKey] = useState("");
  async function replace() {
    if (!publicKey) return onCreated(await changeNetwork(api.POST("/api/v1/network/recovery-key")));
    await changeNetwork(api.PUT("/api/v1/network/recovery-key", { body: { public_key: publicKey } }));
    toast.success(t("recovery.trusted"));
  }
  return (
    <ConfirmDialog
      open
      destructive
      size="md"
      onOpenChange={onClose}
      title={t("recovery.action")}
      description={t("recovery.description")}
      confirmLabel={t("recovery.action")}
      cli={["network", "rotate-ca", ...(publicKey ? ["--trust-recovery-key", publicKey] : ["--new-recovery-key"])]}
      onConfirm={replace}
    >
      <Field label={t("recovery.publicKey")}>
        <Input className="font-mono" value={publicKey} onChange={(e) => setPublicKey(e.target.value.trim())} />
      </Field>
    </ConfirmDialog>
  );
}

/** Show a new recovery key once. */
export function NewRecoveryKeyDialog({ created, onClose }: { created: NewRecoveryKey; onClose: () => void }) {
  const t = useT();
  const publicKey = created.recovery_public_key;
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("recovery.created")}
      description={t("recovery.createdDescription")}
      footer={
        <Button variant="primary" onClick={onClose}>
          {t("done")}
        </Button>
      }
    >
      <CodeBlock text={created.recovery_key} />
      {publicKey && (
        <>
          <p className="-mb-2 text-[13px] font-medium">{t("recovery.run")}</p>
          <CodeBlock text={formatCliCommand(["network", "rotate-ca", "--trust-recovery-key", publicKey])} />
        </>
      )}
    </Dialog>
  );
}
