import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Checkbox, ConfirmDialog, Field, Input, QueryState, Select } from "@/components";
import { refreshApp } from "@/features/app/queries";
import { type BaseDialogProps, splitNames } from "./EnvironmentDialogs";
import { useT } from "./locales";

const HOUR_S = 3600;
const MAX_TTL_HOURS = 720;
const MAX_PREVIEWS = 50;
const CERTIFICATES = ["internal", "acme", "none"] as const;
const DATABASES = ["none", "empty", "backup"] as const;

type PreviewDialogProps = BaseDialogProps & { preview: string };

/** Deploy the preview of a branch. */
export function CreatePreviewDialog({ base, onClose }: BaseDialogProps) {
  const t = useT();
  const [branch, setBranch] = useState("");
  async function create() {
    await api.POST("/api/v1/apps/{app}/previews", { params: { path: { app: base } }, body: { branch } });
    refreshApp(base);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("previews.create")}
      confirmLabel={t("previews.deploy")}
      cli={["environments", "previews", "create", "-a", base, branch]}
      onConfirm={create}
    >
      <Field label={t("previews.branch")}>
        <Input required value={branch} onChange={(event) => setBranch(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}

/** Set the time from now until a preview is deleted. */
export function ExtendPreviewDialog({ base, preview, onClose }: PreviewDialogProps) {
  const t = useT();
  const [hours, setHours] = useState("72");
  async function save() {
    const params = { path: { app: base, preview } };
    await api.PATCH("/api/v1/apps/{app}/previews/{preview}", { params, body: { ttl_s: toSeconds(hours) } });
    refreshApp(base);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("previews.extend", { app: preview })}
      confirmLabel={t("save")}
      cli={["environments", "previews", "renew", preview, "--ttl", `${hours}h`]}
      onConfirm={save}
    >
      <TtlField value={hours} onChange={setHours} />
    </ConfirmDialog>
  );
}

/** Delete a preview with its data. */
export function RemovePreviewDialog({ base, preview, onClose }: PreviewDialogProps) {
  const t = useT();
  async function remove() {
    await api.DELETE("/api/v1/apps/{app}/previews/{preview}", { params: { path: { app: base, preview } } });
    refreshApp(base);
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("previews.remove", { app: preview })}
      description={t("previews.removeEffect")}
      confirmLabel={t("previews.removeLabel")}
      cli={["environments", "previews", "rm", preview]}
      onConfirm={remove}
    />
  );
}

/** Edit the policy for previews. `parents` are the environments from which they can inherit. */
export function PolicyDialog({ base, parents, onClose }: BaseDialogProps & { parents: readonly string[] }) {
  const t = useT();
  const params = { path: { app: base } };
  const query = useQuery({
    queryKey: ["app", base, "preview-policy"],
    queryFn: async () => {
      const policy = await unwrap(api.GET("/api/v1/apps/{app}/preview-policy", { params }));
      return {
        pullRequests: policy.pull_requests,
        branches: policy.branches.join(", "),
        domain: policy.domain,
        certificate: policy.certificate,
        hours: String(policy.ttl_s / HOUR_S),
        limit: String(policy.limit),
        parent: policy.inherit_from ?? base,
        variables: policy.inherit_variables.join(", "),
        repositories: policy.repositories.join(", "),
        secrets: policy.inherit_secrets.join(", "),
        databases: policy.databases,
      };
    },
  });
  const [edits, setEdits] = useState<Partial<NonNullable<typeof query.data>>>({});
  const edit = (change: typeof edits) => setEdits({ ...edits, ...change });
  const form = query.data && { ...query.data, ...edits };
  async function save() {
    if (!form) return;
    const body = {
      pull_requests: form.pullRequests,
      branches: splitNames(form.branches),
      domain: form.domain,
      certificate: form.certificate,
      ttl_s: toSeconds(form.hours),
      limit: Number(form.limit),
      inherit_from: form.parent,
      repositories: splitNames(form.repositories),
      inherit_variables: splitNames(form.variables),
      inherit_secrets: splitNames(form.secrets),
      databases: form.databases,
    };
    await api.PUT("/api/v1/apps/{app}/preview-policy", { params, body });
    refreshApp(base);
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("policy.title")}
      description={t("policy.description")}
      confirmLabel={t("save")}
      disabled={!form}
      onConfirm={save}
    >
      <QueryState query={query}>
        {() =>
          form && (
            <>
              <Checkbox
                label={t("policy.pullRequests")}
                checked={form.pullRequests}
                onCheckedChange={(pullRequests) => edit({ pullRequests })}
              />
              <Field label={t("policy.branches")} hint={t("policy.branchesHint")}>
                <Input value={form.branches} onChange={(event) => edit({ branches: event.target.value })} />
              </Field>
              <div className="grid gap-4 sm:grid-cols-2">
                <Field label={t("policy.domain")}>
                  <Input required value={form.domain} onChange={(event) => edit({ domain: event.target.value })} />
                </Field>
                <Field label={t("policy.certificate")}>
                  <Select
                    value={form.certificate}
                    onChange={(event) => edit({ certificate: event.target.value as typeof form.certificate })}
                  >
                    {CERTIFICATES.map((each) => (
                      <option key={each} value={each}>
                        {t(`policy.certificates.${each}`)}
                      </option>
                    ))}
                  </Select>
                </Field>
                <TtlField value={form.hours} onChange={(hours) => edit({ hours })} />
                <Field label={t("policy.limit")}>
                  <Input
                    required
                    type="number"
                    min={1}
                    max={MAX_PREVIEWS}
                    value={form.limit}
                    onChange={(event) => edit({ limit: event.target.value })}
                  />
                </Field>
              </div>
              <Field label={t("policy.inheritFrom")}>
                <Select value={form.parent} onChange={(event) => edit({ parent: event.target.value })}>
                  {parents.map((each) => (
                    <option key={each}>{each}</option>
                  ))}
                </Select>
              </Field>
              <Field label={t("inheritVariables")} hint={t("inheritVariablesHint")}>
                <Input value={form.variables} onChange={(event) => edit({ variables: event.target.value })} />
              </Field>
              <Field label={t("inheritSecrets")} hint={t("inheritSecretsHint")}>
                <Input value={form.secrets} onChange={(event) => edit({ secrets: event.target.value })} />
              </Field>
              <Field label={t("policy.repositories")} hint={t("policy.repositoriesHint")}>
                <Input value={form.repositories} onChange={(event) => edit({ repositories: event.target.value })} />
              </Field>
              <Field label={t("policy.databases")} hint={t(`policy.databaseHints.${form.databases}`)}>
                <Select
                  value={form.databases}
                  onChange={(event) => edit({ databases: event.target.value as typeof form.databases })}
                >
                  {DATABASES.map((each) => (
                    <option key={each} value={each}>
                      {t(`policy.databaseKinds.${each}`)}
                    </option>
                  ))}
                </Select>
              </Field>
            </>
          )
        }
      </QueryState>
    </ConfirmDialog>
  );
}

function TtlField({ value, onChange }: { value: string; onChange: (hours: string) => void }) {
  const t = useT();
  return (
    <Field label={t("previews.hours")}>
      <Input
        required
        type="number"
        step="any"
        min={0}
        max={MAX_TTL_HOURS}
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
    </Field>
  );
}

function toSeconds(hours: string): number {
  return Math.round(Number(hours) * HOUR_S);
}
