import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Pencil } from "lucide-react";
import { useState } from "react";
import { Can, useProjectOption } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Button,
  CodeBlock,
  ConfirmDialog,
  Field,
  PanelSection,
  QueryState,
  RelativeTime,
  Select,
  Textarea,
  toast,
} from "@/components";
import { hasUnsafeInteger, parseConfig } from "./forms";
import { useT } from "./locales";
import { configsQuery, reloadServices, type Service, selectService } from "./queries";

/** The text that editing starts with, and the version that was the newest at that time. */
interface Draft {
  text: string;
  newest: number;
}

/** Show any kept version of a service's configuration. Editing it stores the next version. */
export function ConfigSection({ service }: { service: Service }) {
  const t = useT();
  const query = useQuery({ ...configsQuery(service), placeholderData: keepPreviousData });
  const [chosen, setChosen] = useState<number>();
  const [draft, setDraft] = useState<Draft>();
  const versions = query.data ?? [];
  const shown = versions.find(({ version }) => version === chosen) ?? versions[0];
  const text = JSON.stringify(shown?.values ?? {}, null, 2);
  const editButton = query.data && (
    <Can action="service_config.write">
      <Button size="sm" onClick={() => setDraft({ text, newest: versions[0]?.version ?? 0 })}>
        <Pencil />
        {t("config.edit")}
      </Button>
    </Can>
  );
  return (
    <PanelSection title={t("config.title")} actions={editButton}>
      <QueryState query={query}>
        {() =>
          shown ? (
            <>
              <div className="flex flex-wrap items-center gap-3">
                <Select
                  aria-label={t("config.version")}
                  value={shown.version}
                  onChange={(event) => setChosen(Number(event.target.value))}
                >
                  {versions.map(({ version }) => (
                    <option key={version} value={version}>
                      {t("config.numbered", { version })}
                    </option>
                  ))}
                </Select>
                <span className="text-xs text-muted">
                  {shown.actor} · <RelativeTime time={shown.created_at} />
                </span>
              </div>
              <CodeBlock text={text} />
            </>
          ) : (
            <p className="text-[13px] text-muted">{t("config.none")}</p>
          )
        }
      </QueryState>
      {draft && (
        <ConfigDialog
          service={service}
          draft={draft}
          onSaved={() => setChosen(undefined)}
          onClose={() => setDraft(undefined)}
        />
      )}
    </PanelSection>
  );
}

function ConfigDialog(props: { service: Service; draft: Draft; onSaved: () => void; onClose: () => void }) {
  const t = useT();
  const { service, draft } = props;
  const [text, setText] = useState(draft.text);
  const projectOption = useProjectOption(service.project);
  const values = parseConfig(text);
  const problem = values ? hasUnsafeInteger(values) && t("config.unsafeInteger") : t("config.invalid");
  async function save() {
    if (!values) return;
    const body = { values, expected_version: draft.newest };
    const { version } = await unwrap(api.PUT("/api/v1/services/{service}/config", { ...selectService(service), body }));
    await reloadServices();
    props.onSaved();
    toast.success(t("config.saved", { version }));
  }
  return (
    <ConfirmDialog
      open
      size="lg"
      onOpenChange={props.onClose}
      title={t("config.editTitle", { name: service.name })}
      description={t("config.effect")}
      confirmLabel={t("save")}
      disabled={!!problem}
      cli={[...projectOption, "services", "config", "set", service.name, "FILE", "--expect-version", draft.newest]}
      onConfirm={save}
    >
      <Field label={t("config.values")} error={problem}>
        <Textarea
          rows={14}
          className="font-mono text-xs"
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </Field>
    </ConfirmDialog>
  );
}
