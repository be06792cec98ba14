import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan, useProjects } from "@/access";
import { caller, selectedProject } from "@/api/caller";
import { api } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, Select } from "@/components";
import { repeat } from "@/features/tasks/commands";
import { FieldSet } from "@/features/tasks/FormFields";
import { useStore } from "@/lib/store";
import { useT } from "./locales";
import { type Binding, ROLES, type Role, reloadAccess, rolesQuery } from "./queries";

const BINDING_PATH = "/role-bindings/{subject_kind}/{subject}";

interface BindingDialogProps {
  /** The binding to change. */
  binding?: Binding;
  /** The user of a new binding. */
  user?: string;
  onClose: () => void;
}

/** Grant a role, or change a binding. Only what the user may grant is offered. */
export function BindingDialog({ binding, user = "", onClose }: BindingDialogProps) {
  const t = useT();
  const can = useCan();
  const everywhere = useStore(caller)?.actions ?? [];
  const roles = useQuery(rolesQuery).data;
  const projects = (useProjects().data ?? []).map(({ name }) => name).filter((name) => can("binding.manage", name));
  const [changes, setChanges] = useState<Partial<Binding>>(binding ?? {});
  const initialProject =
    projects.find((name) => name === (selectedProject.get() ?? "default")) ?? projects[0] ?? "default";
  const draft: Binding = {
    subject_kind: "user",
    subject: user,
    role: "viewer",
    project: initialProject,
    permissions: [],
    ...changes,
  };
  const change = (more: Partial<Binding>) => setChanges({ ...changes, ...more });
  const { project, role } = draft;
  const included = roles?.roles.find(({ name }) => name === role)?.[
    project ? "project_actions" : "all_projects_actions"
  ];
  const extras = (roles?.permissions ?? [])
    .filter(({ name, scope }) => (project ? scope === "project" && can(name, project) : everywhere.includes(name)))
    .map(({ name }) => name)
    .filter((name) => !included?.includes(name));
  const permissions = draft.permissions.filter((name) => extras.includes(name));

  async function save() {
    const [path, body] = [
      { subject_kind: draft.subject_kind, subject: draft.subject.trim() },
      { role, permissions },
    ];
    if (project)
      await api.PUT(`/api/v1/projects/{project}${BINDING_PATH}`, { params: { path: { ...path, project } }, body });
    else await api.PUT(`/api/v1${BINDING_PATH}`, { params: { path }, body });
    await reloadAccess("bindings");
  }

  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={
        binding
          ? t("bindings.edit", { name: binding.subject, project: project ?? t("allProjects") })
          : t("bindings.grant")
      }
      description={t("bindings.effect")}
      confirmLabel={t(binding ? "save" : "bindings.grantLabel")}
      disabled={!roles}
      cli={["admin", "roles", "grant", role, ...buildOptions(draft), ...repeat("--permission", permissions)]}
      onConfirm={save}
    >
      {!binding && (
        <>
          <div className="grid gap-4 sm:grid-cols-[1fr_2fr]">
            <Field label={t("bindings.kind")}>
              <Select
                value={draft.subject_kind}
                onChange={(event) => change({ subject_kind: event.target.value as Binding["subject_kind"] })}
              >
                <option value="user">{t("user")}</option>
                <option value="group">{t("group")}</option>
              </Select>
            </Field>
            <Field label={t("bindings.name")} hint={draft.subject_kind === "user" && t("bindings.nameHint")}>
              <Input
                required
                maxLength={255}
                autoCapitalize="none"
                value={draft.subject}
                onChange={(event) => change({ subject: event.target.value })}
              />
            </Field>
          </div>
          <Field label={t("project")}>
            <Select value={project ?? ""} onChange={(event) => change({ project: event.target.value || null })}>
              {projects.map((name) => (
                <option key={name}>{name}</option>
              ))}
              {everywhere.includes("binding.manage") && <option value="">{t("allProjects")}</option>}
            </Select>
          </Field>
        </>
      )}
      <Field label={t("role")} hint={t(`roleHints.${role}`)}>
        <Select value={role} onChange={(event) => change({ role: event.target.value as Role })}>
          {ROLES.map((name) => (
            <option key={name} value={name}>
              {t(`roleNames.${name}`)}
            </option>
          ))}
        </Select>
      </Field>
      {extras.length > 0 && (
        <FieldSet label={t("bindings.permissions")}>
          <div className="flex flex-wrap gap-x-5 gap-y-2">
            {extras.map((name) => (
              <Checkbox
                key={name}
                label={<code className="text-[13px]">{name}</code>}
                checked={permissions.includes(name)}
                onCheckedChange={(checked) =>
                  change({
                    permissions: checked ? [...permissions, name] : permissions.filter((other) => other !== name),
                  })
                }
              />
            ))}
          </div>
        </FieldSet>
      )}
    </ConfirmDialog>
  );
}

/** Confirm that a binding is removed. */
export function RevokeBindingDialog({ binding, onClose }: { binding: Binding; onClose: () => void }) {
  const t = useT();
  const { subject_kind, subject, project } = binding;
  async function revoke() {
    const path = { subject_kind, subject };
    if (project)
      await api.DELETE(`/api/v1/projects/{project}${BINDING_PATH}`, { params: { path: { ...path, project } } });
    else await api.DELETE(`/api/v1${BINDING_PATH}`, { params: { path } });
    await reloadAccess("bindings");
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("bindings.revoke", { name: subject, project: project ?? t("allProjects") })}
      description={t("bindings.revokeEffect")}
      confirmLabel={t("bindings.revokeLabel")}
      cli={["admin", "roles", "revoke", ...buildOptions(binding)]}
      onConfirm={revoke}
    />
  );
}

function buildOptions({ subject_kind, subject, project }: Binding): string[] {
  return [
    subject_kind === "user" ? "--user" : "--team",
    subject,
    ...(project ? ["--project", project] : ["--all-projects"]),
  ];
}
