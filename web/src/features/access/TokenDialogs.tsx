import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan, useProjects } from "@/access";
import { caller, selectedProject } from "@/api/caller";
import { api, type Schemas, unwrap } from "@/api/client";
import { Alert, Button, CodeBlock, ConfirmDialog, Dialog, Field, Input, Select } from "@/components";
import { option } from "@/features/tasks/commands";
import { useStore } from "@/lib/store";
import { useT } from "./locales";
import { ROLES, type Role, reloadAccess, usersQuery } from "./queries";

const DAY_S = 86_400;

/** Ask for the scope of an API token, and create it. */
export function CreateTokenDialog({ onCreated, onClose }: { onCreated: (value: string) => void; onClose: () => void }) {
  const t = useT();
  const can = useCan();
  const who = useStore(caller);
  const projects = (useProjects().data ?? []).map(({ name }) => name);
  const users = useQuery({ ...usersQuery, enabled: can("user.manage") });
  const owners = users.data?.map(({ name }) => name) ?? [];
  const [description, setDescription] = useState("");
  const [chosenOwner, setOwner] = useState<string>();
  const [chosenProject, setProject] = useState(selectedProject.get());
  const [chosenRole, setRole] = useState<Role | "">("");
  const [modelNames, setModelNames] = useState("");
  const models = modelNames.split(",").flatMap((name) => name.trim() || []);
  const isForModels = models.length > 0;
  const [days, setDays] = useState("30");
  // The node's own token is not a user, so it can create tokens only for others, or for models.
  const isNode = who?.credential === "node";
  const needsOwner = !(isNode && isForModels);
  const user = chosenOwner || (needsOwner ? (isNode ? owners[0] : who?.name) : undefined);
  const project = (isForModels ? chosenProject || undefined : chosenProject) ?? projects[0] ?? "default";
  const role = isForModels ? "" : chosenRole;
  async function create() {
    const scope = { projects: project ? [project] : null, role: role || null, models };
    const body = { description, scope, user, lifetime_s: Number(days) * DAY_S };
    onCreated((await unwrap(api.POST("/api/v1/tokens", { body }))).token);
    await reloadAccess("tokens");
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("tokens.create")}
      description={t("tokens.effect")}
      confirmLabel={t("tokens.createLabel")}
      disabled={needsOwner && !user}
      cli={[
        ...["admin", "tokens", "create", description, "--ttl", `${days}d`],
        ...(project ? ["--project", project] : ["--all-projects"]),
        ...option("--role", role || undefined),
        ...models.flatMap((name) => ["--model", name]),
        ...option("--user", user === who?.name ? undefined : user),
      ]}
      onConfirm={create}
    >
      {needsOwner && !user && users.isSuccess && <Alert tone="warning" title={t("tokens.needsUser")} />}
      <Field label={t("tokens.about")}>
        <Input required maxLength={200} value={description} onChange={(event) => setDescription(event.target.value)} />
      </Field>
      <div className="grid gap-4 sm:grid-cols-2">
        {owners.length > 0 && (
          <Field label={t("tokens.owner")}>
            <Select value={user ?? ""} onChange={(event) => setOwner(event.target.value)}>
              {!needsOwner && <option value="">{t("tokens.noOwner")}</option>}
              {owners.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </Select>
          </Field>
        )}
        <Field label={t("project")}>
          <Select value={project} onChange={(event) => setProject(event.target.value)}>
            {projects.map((name) => (
              <option key={name}>{name}</option>
            ))}
            {!isForModels && <option value="">{t("allProjects")}</option>}
          </Select>
        </Field>
        <Field label={t("tokens.limit")}>
          <Select value={role} disabled={isForModels} onChange={(event) => setRole(event.target.value as Role | "")}>
            <option value="">{t("tokens.ownerRights")}</option>
            {ROLES.map((name) => (
              <option key={name} value={name}>
                {t(`roleNames.${name}`)}
              </option>
            ))}
          </Select>
        </Field>
        <Field label={t("tokens.lifetime")}>
          <Input
            type="number"
            required
            min={1}
            max={366}
            value={days}
            onChange={(event) => setDays(event.target.value)}
          />
        </Field>
      </div>
      <Field label={t("tokens.models")} hint={t("tokens.modelsHint")}>
        <Input value={modelNames} onChange={(event) => setModelNames(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

/** Show the value of a new token, which the node does not store. */
export function TokenValueDialog({ value, onClose }: { value: string; onClose: () => void }) {
  const t = useT();
  const footer = (
    <Button variant="primary" onClick={onClose}>
      {t("tokens.done")}
    </Button>
  );
  return (
    <Dialog open onOpenChange={onClose} title={t("tokens.created")} description={t("tokens.copyNow")} footer={footer}>
      <CodeBlock text={value} />
    </Dialog>
  );
}

/** Confirm that an API token is revoked. */
export function RevokeTokenDialog({ token, onClose }: { token: Schemas["Credential"]; onClose: () => void }) {
  const t = useT();
  async function revoke() {
    await api.DELETE("/api/v1/tokens/{token_id}", { params: { path: { token_id: token.id } } });
    await reloadAccess("tokens");
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("tokens.revoke", { name: token.description })}
      description={t("tokens.revokeEffect")}
      confirmLabel={t("tokens.revokeLabel")}
      cli={["admin", "tokens", "rm", token.id]}
      onConfirm={revoke}
    />
  );
}
