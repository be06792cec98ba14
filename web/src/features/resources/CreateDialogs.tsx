import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useCan } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Checkbox,
  ConfirmDialog,
  Field,
  InlineCode,
  Input,
  Problem,
  ProjectField,
  Select,
  useTrackRun,
} from "@/components";
import { FieldGroup } from "@/features/providers/FormFields";
import { option } from "@/features/tasks/commands";
import { isValidName } from "@/features/tasks/form";
import { useT } from "./locales";
import { refreshResources, typesQuery } from "./queries";
import { NameField, ProviderField } from "./ResourceFields";
import { SettingFields } from "./SettingFields";
import { formatSetOptions, getInitialValues, type SettingValues, selectChanges } from "./settings";

const FIRST_TYPE = "postgres";

/** Ask for a type, its settings and a name, and create the resource. */
export function CreateResourceDialog({ onClose }: { onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const track = useTrackRun();
  const query = useQuery(typesQuery);
  const [id, setId] = useState("");
  const [typeName, setTypeName] = useState(FIRST_TYPE);
  const [edits, setEdits] = useState<SettingValues>();
  const [provider, setProvider] = useState("");
  const [wantsKeptData, setWantsKeptData] = useState(false);
  const isOffered = {
    template: true,
    external: false,
    capacity: can("task.run"),
    plugin: can("node.attach_resources"),
  };
  const types = (query.data ?? []).filter(({ kind, is_engine }) => isOffered[kind] && !is_engine);
  const type = types.find(({ name }) => name === typeName);
  const settings = type?.settings ?? {};
  const values = edits ?? getInitialValues(settings);
  const config = selectChanges(settings, values);
  const isPlaced = type?.kind !== "plugin";
  const placement = { provider: (isPlaced && provider) || undefined };
  const reusesData = wantsKeptData && !!type?.has_data;
  async function create() {
    const body = { id, type: typeName, config, placement, reuse_data: reusesData };
    const { run } = await unwrap(api.POST("/api/v1/resources", { body }));
    if (run)
      track({
        run,
        goal: `create ${id}`,
        topics: ["resources", `name:${id}`],
        pending: t("create.pending", { name: id }),
        done: t("create.done", { name: id }),
        failed: t("create.failed", { name: id }),
      });
    refreshResources();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("create.label")}
      confirmLabel={t("create.label")}
      disabled={!type || !isValidName(id)}
      cli={[
        ...["resources", "create", typeName, id || "NAME"],
        ...formatSetOptions(config),
        ...option("--provider", placement.provider),
        reusesData && "--reuse-data",
      ]}
      onConfirm={create}
    >
      {query.error && <Problem error={query.error} />}
      <NameField hint={t("nameHint")} value={id} onChange={setId} />
      <ProjectField action="resource.create" />
      <Field label={t("type")} hint={type && <InlineCode text={type.description} />}>
        <Select
          value={typeName}
          onChange={(event) => {
            setTypeName(event.target.value);
            setEdits(undefined);
          }}
        >
          {types.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </Select>
      </Field>
      <SettingFields settings={settings} values={values} onChange={setEdits} />
      {isPlaced && (
        <FieldGroup title={t("more")}>
          <ProviderField label={t("provider")} automatic={t("automatic")} value={provider} onChange={setProvider} />
          {type?.has_data && (
            <Checkbox label={t("create.reuseData")} checked={wantsKeptData} onCheckedChange={setWantsKeptData} />
          )}
        </FieldGroup>
      )}
    </ConfirmDialog>
  );
}

/** Ask for the name and the URL of an existing database or store, and register it. */
export function RegisterResourceDialog({ onClose }: { onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const [id, setId] = useState("");
  const [url, setUrl] = useState("");
  async function register() {
    await api.POST("/api/v1/resources", { body: { id, type: "external", url } });
    refreshResources();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("register.title")}
      description={t("register.effect")}
      confirmLabel={t("register.submit")}
      disabled={!isValidName(id) || !url}
      // The command reads the URL from stdin, which keeps its password out of the clipboard and the shell's history.
      cli={["resources", "import", id || "NAME", "-"]}
      onConfirm={register}
    >
      <NameField hint={t("nameHint")} value={id} onChange={setId} />
      <ProjectField action="resource.create" />
      <Field label="URL" hint={t(can("node.attach_resources") ? "register.urlHint" : "register.publicUrlHint")}>
        <Input
          autoCapitalize="none"
          placeholder="postgresql://user:password@db.example.com/shop"
          value={url}
          onChange={(event) => setUrl(event.target.value.trim())}
        />
      </Field>
    </ConfirmDialog>
  );
}
