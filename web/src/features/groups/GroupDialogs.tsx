import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { api } from "@/api/client";
import { Alert, ConfirmDialog, Field, Input, QueryState, Select, toast } from "@/components";
import { isLive, toOperand } from "@/features/network/nodes";
import { membersQuery } from "@/features/scheduling/queries";
import { option } from "@/features/tasks/commands";
import { NumberField } from "@/features/tasks/FormFields";
import { isInRange, isValidName } from "@/features/tasks/form";
import { useT as useTaskT } from "@/features/tasks/locales";
import { useT } from "./locales";
import { type Group, selectGroup } from "./queries";

const MEMBER_LIMITS = [1, 64, true] as const;

type MembershipAction = "join" | "decline" | "leave";

/** An action on a group that awaits the user's confirmation. */
export interface PendingAction {
  action: "invite" | MembershipAction;
  group: Group;
}

interface GroupDialogProps {
  group: Group;
  onClose: () => void;
}

/** Ask for a group's name and member limit, and create it. */
export function CreateGroupDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const taskT = useTaskT();
  const [name, setName] = useState("");
  const [limit, setLimit] = useState("");
  const max_members = Number(limit) || undefined;
  async function create() {
    await api.POST("/api/v1/groups", { body: { name, max_members } });
    toast.success(t("create.done", { name }));
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("create.label")}
      description={t("create.effect")}
      confirmLabel={t("create.label")}
      disabled={!isValidName(name) || !isInRange(limit, MEMBER_LIMITS)}
      cli={["network", "groups", "create", name || "NAME", ...option("--max-members", max_members)]}
      onConfirm={create}
    >
      <Field label={t("create.name")} error={name && !isValidName(name) && taskT("errors.name")}>
        <Input autoCapitalize="none" value={name} onChange={(event) => setName(event.target.value.trim())} />
      </Field>
      <NumberField label={t("create.limit")} placeholder="10" range={MEMBER_LIMITS} value={limit} onChange={setLimit} />
    </ConfirmDialog>
  );
}

/** Ask for a running member of the network, and invite it to a group. */
export function InviteDialog({ group, onClose }: GroupDialogProps) {
  const t = useT();
  const query = useQuery(membersQuery);
  const [id, setId] = useState("");
  const candidates = (query.data?.peers ?? [])
    .filter((peer) => isLive(peer) && !group.members.some(({ node_id }) => node_id === peer.info.id))
    .map(({ info }) => info);
  const chosen = candidates.find((each) => each.id === id);
  async function invite() {
    await api.POST("/api/v1/groups/{group}/invitations", { ...selectGroup(group), body: { node: id } });
    toast.success(t("invite.done", { name: chosen?.name ?? id }));
  }
  const networkLink = (
    <Link to="/network" className="link">
      {t("openNetwork")}
    </Link>
  );
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("invite.title", { name: group.name })}
      description={t("invite.effect")}
      confirmLabel={t("invite.label")}
      disabled={!chosen}
      cli={["network", "groups", "invite", group.name, ...toOperand(id || "NODE")]}
      onConfirm={invite}
    >
      <QueryState query={query}>
        {() =>
          candidates.length ? (
            <Field label={t("invite.node")}>
              <Select value={chosen?.id ?? ""} onChange={(event) => setId(event.target.value)}>
                <option value="">{t("invite.choose")}</option>
                {candidates.map((each) => (
                  <option key={each.id} value={each.id}>
                    {each.name}
                  </option>
                ))}
              </Select>
            </Field>
          ) : (
            <Alert title={t("invite.nobody")} action={networkLink} />
          )
        }
      </QueryState>
    </ConfirmDialog>
  );
}

/** Confirm that this node joins or leaves a group, or declines its invitation. */
export function MembershipDialog({ action, group, onClose }: GroupDialogProps & { action: MembershipAction }) {
  const t = useT();
  const { id, name } = group;
  async function perform() {
    if (action === "join") await api.PUT("/api/v1/groups/{group}/membership", selectGroup(group));
    else await api.DELETE("/api/v1/groups/{group}/membership", selectGroup(group));
    toast.success(t(`${action}.done`, { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive={action !== "join"}
      onOpenChange={onClose}
      title={t(`${action}.title`, { name })}
      description={t(`${action}.effect`)}
      confirmLabel={t(`${action}.label`)}
      cli={["network", "groups", action === "join" ? "join" : "leave", id]}
      onConfirm={perform}
    />
  );
}
