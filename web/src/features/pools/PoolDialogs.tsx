import { useState } from "react";
import { Can } from "@/access";
import { api } from "@/api/client";
import { ConfirmDialog, Field, Input, toast } from "@/components";
import { NodeChoice, ProviderChoice } from "@/features/scheduling/MemberChoice";
import { option, repeat } from "@/features/tasks/commands";
import { isValidName } from "@/features/tasks/form";
import { useT as useTaskT } from "@/features/tasks/locales";
import { CloudFields } from "./CloudFields";
import { listCloudOptions, toCloudForm, toCloudSettings } from "./cloud";
import { useT } from "./locales";
import { type Pool, selectPool } from "./queries";

interface PoolDialogProps {
  /** The pool to edit. Without it, one is created. */
  pool?: Pool;
  /** This node's ID, by which it is recognized among the pool's nodes. */
  ownId?: string;
  onClose: () => void;
}

/** Ask for a pool's name, description, members and cloud settings, and store it. */
export function PoolDialog({ pool, ownId, onClose }: PoolDialogProps) {
  const t = useT();
  const taskT = useTaskT();
  const formerNodes = (pool?.nodes ?? []).map(({ id, name }) => ({
    value: id && id !== ownId ? id : name,
    label: name,
  }));
  const before = { nodes: formerNodes.map(({ value }) => value), providers: pool?.providers ?? [] };
  const [name, setName] = useState(pool?.name ?? "");
  const [body, setBody] = useState({ ...before, description: pool?.description ?? "" });
  const [cloudForm, setCloudForm] = useState(toCloudForm(pool?.cloud));
  const cloud = cloudForm && toCloudSettings(cloudForm);
  const listMissing = (from: readonly string[], other: readonly string[]) => from.filter((key) => !other.includes(key));
  const cli = [
    ...["providers", "pools", pool ? "set" : "create", name || "NAME"],
    ...repeat("--node", listMissing(body.nodes, before.nodes)),
    ...repeat("--provider", listMissing(body.providers, before.providers)),
    ...repeat("--remove-member", [
      ...listMissing(before.nodes, body.nodes),
      ...listMissing(before.providers, body.providers),
    ]),
    ...option("--description", body.description === (pool?.description ?? "") ? undefined : body.description),
    ...listCloudOptions(cloudForm, toCloudForm(pool?.cloud)),
  ];
  async function save() {
    if (pool) await api.PUT("/api/v1/pools/{pool}", { ...selectPool(name), body: { ...body, cloud } });
    else await api.POST("/api/v1/pools", { body: { ...body, cloud, name } });
    toast.success(t(pool ? "saved" : "created", { name }));
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={pool ? t("editNamed", { name }) : t("create")}
      description={t(pool ? "editEffect" : "description")}
      confirmLabel={t(pool ? "save" : "create")}
      disabled={!isValidName(name) || (cloudForm ? !cloud : !(body.nodes.length || body.providers.length))}
      cli={cli}
      onConfirm={save}
    >
      {!pool && (
        <Field label={t("name")} error={name && !isValidName(name) && taskT("errors.name")}>
          <Input autoCapitalize="none" value={name} onChange={(event) => setName(event.target.value.trim())} />
        </Field>
      )}
      <Field label={t("about")}>
        <Input
          maxLength={200}
          value={body.description}
          onChange={(event) => setBody({ ...body, description: event.target.value })}
        />
      </Field>
      <NodeChoice
        label={t("nodes")}
        hint={t("nodesHint")}
        former={formerNodes}
        selected={body.nodes}
        onChange={(nodes) => setBody({ ...body, nodes })}
      />
      <ProviderChoice
        label={t("providers")}
        hint={t("providersHint")}
        former={before.providers.map((id) => ({ value: id, label: id }))}
        selected={body.providers}
        onChange={(providers) => setBody({ ...body, providers })}
      />
      <Can action="node.manage_secrets">
        <CloudFields form={cloudForm} onChange={setCloudForm} />
      </Can>
    </ConfirmDialog>
  );
}

/** Confirm that a pool is deleted. */
export function DeletePoolDialog({ pool: { name }, onClose }: { pool: Pool; onClose: () => void }) {
  const t = useT();
  async function remove() {
    await api.DELETE("/api/v1/pools/{pool}", selectPool(name));
    toast.success(t("deleted", { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("deleteTitle", { name })}
      description={t("deleteEffect")}
      confirmLabel={t("delete")}
      cli={["providers", "pools", "rm", name]}
      onConfirm={remove}
    />
  );
}
