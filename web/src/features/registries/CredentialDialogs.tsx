import { useState } from "react";
import { useProjectOption } from "@/access";
import { api } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, ProjectField, toast } from "@/components";
import { useT } from "./locales";
import { type Credential, refreshCredentials, selectCredential, useCredentials } from "./queries";

/** Add a registry's credential, or replace `credential`. The password is never part of the CLI command. */
export function CredentialDialog({ credential, onClose }: { credential?: Credential; onClose: () => void }) {
  const t = useT();
  const projectOption = useProjectOption(credential?.project);
  const [name, setName] = useState(credential?.registry ?? "");
  const [username, setUsername] = useState(credential?.username ?? "");
  const [password, setPassword] = useState("");
  const [verify, setVerify] = useState(true);
  const [pullOnly, setPullOnly] = useState(credential?.pull_only ?? false);
  const exists = useCredentials().data?.some((each) => each.registry === name && each.pull_only === pullOnly);
  const flags = [pullOnly && "--pull-only", !verify && "--no-verify"];
  // The host becomes part of the request's path, which is logged, and a URL may contain a password.
  const isUrl = /[/@]/.test(name);
  async function save() {
    const body = { username, password, verify, pull_only: pullOnly };
    await api.PUT("/api/v1/registries/{registry}", { ...selectCredential(name, credential?.project), body });
    toast.success(t("saved", { name }));
    await refreshCredentials();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={credential ? t("replaceOf", { name }) : t("add")}
      confirmLabel={t("save")}
      disabled={!name || isUrl || !username || !password}
      cli={[...projectOption, "admin", "registries", "set", name, "--username", username, ...flags]}
      onConfirm={save}
    >
      {!credential && (
        <>
          <ProjectField action="registry.manage" />
          <Field label={t("registry")} hint={t(exists ? "exists" : "registryHint")} error={isUrl && t("invalidHost")}>
            <Input value={name} onChange={(event) => setName(event.target.value.trim())} />
          </Field>
          <Checkbox label={t("pullOnlyOption")} checked={pullOnly} onCheckedChange={setPullOnly} />
        </>
      )}
      <Field label={t("username")}>
        <Input value={username} onChange={(event) => setUsername(event.target.value.trim())} />
      </Field>
      <Field label={t("password")} hint={t("passwordHint")}>
        <Input
          type="password"
          autoComplete="new-password"
          value={password}
          onChange={(event) => setPassword(event.target.value)}
        />
      </Field>
      <Checkbox label={t("verify")} checked={verify} onCheckedChange={setVerify} />
    </ConfirmDialog>
  );
}

/** Confirm the removal of a credential. */
export function RemoveCredentialDialog({ credential, onClose }: { credential: Credential; onClose: () => void }) {
  const t = useT();
  const { registry, project, pull_only } = credential;
  const projectOption = useProjectOption(project);
  async function remove() {
    const { path, query } = selectCredential(registry, project).params;
    await api.DELETE("/api/v1/registries/{registry}", { params: { path, query: { ...query, pull_only } } });
    await refreshCredentials();
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("removeOf", { name: registry })}
      description={t(pull_only ? "removePullOnlyEffect" : "removeEffect")}
      confirmLabel={t("remove")}
      cli={[...projectOption, "admin", "registries", "rm", registry, pull_only && "--pull-only"]}
      onConfirm={remove}
    />
  );
}
