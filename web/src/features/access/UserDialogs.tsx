import { useState } from "react";
import { api } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, Textarea, toast } from "@/components";
import { repeat } from "@/features/tasks/commands";
import { useT } from "./locales";
import { reloadAccess, type User } from "./queries";

/** An action on a user that awaits confirmation. */
export interface PendingAction {
  action: "groups" | "passwd" | "revoke" | "disable" | "enable" | "rm";
  user: User;
}

/** Ask for the name, the password and the groups of a local user, and create it. */
export function AddUserDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const [isService, setService] = useState(false);
  const [text, setText] = useState("");
  const groups = parseGroups(text);
  async function add() {
    await api.POST("/api/v1/users", { body: { name, groups, password: isService ? null : password } });
    toast.success(t("users.added", { name }));
    await reloadAccess("users");
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("users.add")}
      description={t("users.addEffect")}
      confirmLabel={t("users.addLabel")}
      cli={["admin", "users", "create", name, ...repeat("--team", groups), isService && "--no-password"]}
      onConfirm={add}
    >
      <Field label={t("users.name")} hint={t("users.nameHint")}>
        <Input
          required
          pattern="[a-z0-9][a-z0-9._@\-]*"
          maxLength={64}
          autoCapitalize="none"
          value={name}
          onChange={(event) => setName(event.target.value.trim())}
        />
      </Field>
      {!isService && <PasswordField value={password} onChange={setPassword} />}
      <Checkbox label={t("users.isService")} checked={isService} onCheckedChange={setService} />
      <GroupsField value={text} onChange={setText} />
    </ConfirmDialog>
  );
}

/** Confirm and perform an action on a user. */
export function UserActionDialog({ action, user, onClose }: PendingAction & { onClose: () => void }) {
  const t = useT();
  const { name } = user;
  const [password, setPassword] = useState("");
  const [text, setText] = useState(user.groups.join("\n"));
  const groups = parseGroups(text);
  const params = { path: { username: name } };
  const requests = {
    groups: () => api.PATCH("/api/v1/users/{username}", { params, body: { groups } }),
    passwd: () => api.PUT("/api/v1/users/{username}/password", { params, body: { password } }),
    revoke: () => api.POST("/api/v1/users/{username}/revoke", { params }),
    disable: () => api.PATCH("/api/v1/users/{username}", { params, body: { disabled: true } }),
    enable: () => api.PATCH("/api/v1/users/{username}", { params, body: { disabled: false } }),
    rm: () => api.DELETE("/api/v1/users/{username}", { params }),
  };
  return (
    <ConfirmDialog
      open
      destructive={["revoke", "disable", "rm"].includes(action)}
      onOpenChange={onClose}
      title={t(`users.titles.${action}`, { name })}
      description={t(`users.effects.${action}`)}
      confirmLabel={t(action === "groups" ? "save" : `users.labels.${action}`)}
      cli={
        action === "groups"
          ? ["admin", "users", "set", name, ...(groups.length ? repeat("--team", groups) : ["--no-teams"])]
          : ["admin", "users", action, name]
      }
      onConfirm={async () => {
        await requests[action]();
        await reloadAccess("users");
      }}
    >
      {action === "passwd" && <PasswordField value={password} onChange={setPassword} />}
      {action === "groups" && <GroupsField value={text} onChange={setText} />}
    </ConfirmDialog>
  );
}

interface FieldProps {
  value: string;
  onChange: (value: string) => void;
}

function PasswordField({ value, onChange }: FieldProps) {
  const t = useT();
  return (
    <Field label={t("users.password")} hint={t("users.passwordHint")}>
      <Input
        type="password"
        required
        minLength={12}
        autoComplete="new-password"
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
    </Field>
  );
}

function GroupsField({ value, onChange }: FieldProps) {
  const t = useT();
  return (
    <Field label={t("users.groups")} hint={t("users.groupsHint")}>
      <Textarea rows={2} value={value} onChange={(event) => onChange(event.target.value)} />
    </Field>
  );
}

function parseGroups(text: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
}
