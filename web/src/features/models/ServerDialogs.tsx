import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  ConfirmDialog,
  Field,
  InlineCode,
  Input,
  ProjectField,
  Select,
  Textarea,
  toast,
  useTrackRun,
} from "@/components";
import { FieldGroup } from "@/features/providers/FormFields";
import { useT as useResourceT } from "@/features/resources/locales";
import { refreshResources, typesQuery } from "@/features/resources/queries";
import { NameField, ProviderField } from "@/features/resources/ResourceFields";
import { formatSetOptions, type SettingValues } from "@/features/resources/settings";
import { option } from "@/features/tasks/commands";
import { isValidName } from "@/features/tasks/form";
import { useT } from "./locales";

const NO_OPTIONS = { source: "", name: "", engine: "", provider: "", secret: "", settings: "" };

/** Ask for a repository on Hugging Face, and start a server for its model. */
export function ServeDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const resourceT = useResourceT();
  const track = useTrackRun();
  const engines = (useQuery(typesQuery).data ?? []).filter(({ is_engine }) => is_engine);
  const [form, setForm] = useState(NO_OPTIONS);
  const connect = (key: keyof typeof form) => ({
    value: form[key],
    onChange: ({ target }: { target: { value: string } }) => setForm({ ...form, [key]: target.value }),
  });
  const config = parseSettings(form.settings);
  const body = {
    source: form.source.trim(),
    name: form.name.trim() || undefined,
    engine: form.engine || undefined,
    provider: form.provider || undefined,
    token_secret: form.secret.trim() || undefined,
    config,
  };
  async function serve() {
    const { run, id, model: name } = await unwrap(api.POST("/api/v1/models", { body }));
    if (run)
      track({
        run,
        goal: `serve ${name}`,
        topics: ["models", "resources", `name:${id}`],
        pending: t("serve.pending", { name }),
        done: t("serve.done", { name }),
        failed: t("serve.failed", { name }),
      });
    refreshResources();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("serve.label")}
      description={t("serve.effect")}
      confirmLabel={t("serve.submit")}
      disabled={!body.source || !config}
      cli={[
        ...["models", "serve", body.source || "ORG/NAME"],
        ...option("--name", body.name),
        ...option("--engine", body.engine),
        ...option("--provider", body.provider),
        ...option("--token-secret", body.token_secret),
        ...formatSetOptions(config ?? {}),
      ]}
      onConfirm={serve}
    >
      <Field label={t("serve.source")} hint={t("serve.sourceHint")}>
        <Input
          required
          autoCapitalize="none"
          placeholder="HuggingFaceTB/SmolLM2-135M-Instruct"
          {...connect("source")}
        />
      </Field>
      <Field label={t("optional", { label: t("serve.name") })} hint={t("serve.nameHint")}>
        <Input autoCapitalize="none" maxLength={100} {...connect("name")} />
      </Field>
      <ProjectField action="resource.create" />
      <FieldGroup title={resourceT("more")}>
        <Field label={t("engine")}>
          <Select {...connect("engine")}>
            <option value="">{resourceT("automatic")}</option>
            {engines.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </Select>
        </Field>
        <ProviderField
          label={t("provider")}
          automatic={resourceT("automatic")}
          value={form.provider}
          onChange={(provider) => setForm({ ...form, provider })}
        />
        <Field label={t("serve.secret")} hint={<InlineCode text={t("serve.secretHint")} />}>
          <Input autoCapitalize="none" {...connect("secret")} />
        </Field>
        <Field label={t("serve.settings")} hint={t("serve.settingsHint")} error={!config && t("serve.settingsError")}>
          <Textarea rows={2} className="font-mono text-xs" placeholder="context_length=8192" {...connect("settings")} />
        </Field>
      </FieldGroup>
    </ConfirmDialog>
  );
}

/** Ask for the URL and the key of an OpenAI-compatible server, and attach it. */
export function AttachDialog({ onClose }: { onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const [url, setUrl] = useState("");
  const [key, setKey] = useState("");
  const [name, setName] = useState("");
  const body = { url, key: key || undefined, name: name || undefined };
  async function attach() {
    const server = await unwrap(api.POST("/api/v1/models/attach", { body }));
    const names = server.shared_models.join(", ");
    toast.success(t("attach.done", { name: server.name }), names ? t("attach.shared", { names }) : undefined);
    refreshResources();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("attach.label")}
      description={t("attach.effect")}
      confirmLabel={t("attach.submit")}
      disabled={!url || (!!name && !isValidName(name))}
      // The command reads the key from stdin, which keeps it out of the clipboard and the shell's history.
      cli={["models", "attach", url || "URL", ...option("--name", body.name), ...(key ? ["--key-file", "-"] : [])]}
      onConfirm={attach}
    >
      <Field label="URL" hint={t(can("node.attach_resources") ? "attach.urlHint" : "attach.publicUrlHint")}>
        <Input
          required
          autoCapitalize="none"
          placeholder="http://gpu-1:11434"
          value={url}
          onChange={(event) => setUrl(event.target.value.trim())}
        />
      </Field>
      <Field label={t("optional", { label: t("attach.key") })} hint={t("attach.keyHint")}>
        <Input
          type="password"
          autoComplete="new-password"
          value={key}
          onChange={(event) => setKey(event.target.value.trim())}
        />
      </Field>
      <NameField
        optional
        label={t("optional", { label: t("attach.name") })}
        hint={t("attach.nameHint")}
        value={name}
        onChange={setName}
      />
      <ProjectField action="resource.create" />
    </ConfirmDialog>
  );
}

/** Return the settings in lines of `KEY=VALUE`, or undefined if a line is malformed. */
function parseSettings(text: string): SettingValues | undefined {
  const lines = text.split("\n").filter((line) => line.trim());
  const pairs = lines.map((line) => /^\s*([^\s=]+)\s*=\s*(.*?)\s*$/.exec(line)?.slice(1));
  return pairs.every((pair) => pair !== undefined) ? Object.fromEntries(pairs) : undefined;
}
