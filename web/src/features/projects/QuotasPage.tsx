import { useQuery } from "@tanstack/react-query";
import { Pencil } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { queryClient } from "@/api/queries";
import {
  Alert,
  Button,
  Card,
  CardBody,
  CardHeader,
  ConfirmDialog,
  Field,
  Input,
  LoadingState,
  Meter,
  Page,
  QueryState,
} from "@/components";
import { formatDateTime, formatDuration, formatNumber } from "@/lib/format";
import { useT } from "./locales";
import { ProjectsHeader } from "./ProjectsHeader";
import {
  buildQuota,
  buildQuotaCommand,
  fillQuotaForm,
  formatQuotaAmount,
  MODEL_RATES,
  QUOTA_KINDS,
  type QuotaForm,
  type QuotaKind,
} from "./quotas";

type Status = Schemas["QuotaStatus"];

/** The spend grows without a notice. */
const SPEND_INTERVAL_MS = 15_000;

/** Show each project's limits and its use of them. */
export default function QuotasPage() {
  const query = useQuery({
    queryKey: ["quotas"],
    queryFn: async () => (await unwrap(api.GET("/api/v1/quotas"))).quotas,
    refetchInterval: SPEND_INTERVAL_MS,
  });
  const [edited, setEdited] = useState<Status>();
  return (
    <Page>
      <ProjectsHeader />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(quotas) =>
          quotas.map((status) => <QuotaCard key={status.project} status={status} onEdit={() => setEdited(status)} />)
        }
      </QueryState>
      {edited && <QuotaDialog status={edited} onClose={() => setEdited(undefined)} />}
    </Page>
  );
}

function QuotaCard({ status, onEdit }: { status: Status; onEdit: () => void }) {
  const t = useT();
  const { project: name, quota, exceeded, exceeded_since, undeclared } = status;
  const grace = formatDuration(quota.grace_period_s);
  const actions = (
    <Can action="quota.manage">
      <Button size="sm" aria-label={t("quotas.editNamed", { name })} onClick={onEdit}>
        <Pencil />
        {t("quotas.edit")}
      </Button>
    </Can>
  );
  return (
    <Card role="region" aria-label={t("quotas.named", { name })}>
      <CardHeader
        title={name}
        description={t("quotas.terms", { priority: quota.max_priority, grace })}
        actions={actions}
      />
      <CardBody className="grid grid-cols-2 gap-x-6 gap-y-4 lg:grid-cols-4">
        {QUOTA_KINDS.map((kind) => (
          <QuotaMeter key={kind} status={status} kind={kind} />
        ))}
        {MODEL_RATES.map(
          (rate) =>
            quota[rate] !== null && (
              <div key={rate} data-quota={rate} className="flex flex-col gap-1.5">
                <p className="text-xs text-muted">{t(`fields.${rate}`)}</p>
                <p className="text-[13px] font-medium tabular-nums">{formatNumber(quota[rate], 0)}</p>
              </div>
            ),
        )}
        {exceeded.length > 0 && (
          <Alert
            tone="danger"
            className="col-span-full"
            title={t("quotas.exceeded", { kinds: exceeded.map((kind) => t(`kinds.${kind}`)).join(", ") })}
          >
            {exceeded_since &&
              t("quotas.reclaim", { time: formatDateTime(Date.parse(exceeded_since) + 1000 * quota.grace_period_s) })}
          </Alert>
        )}
        {undeclared.length > 0 && (
          <Alert tone="warning" className="col-span-full">
            {t("quotas.undeclared", { names: undeclared.join(", ") })}
          </Alert>
        )}
      </CardBody>
    </Card>
  );
}

function QuotaMeter({ status, kind }: { status: Status; kind: QuotaKind }) {
  const t = useT();
  const amount = kind === "monthly_spend" ? status.spend : status.used[kind];
  const limit = status.quota[kind];
  const used = formatQuotaAmount(kind, amount);
  return (
    <div data-quota={kind} className="flex flex-col gap-1.5">
      <p className="text-xs text-muted">{t(`kinds.${kind}`)}</p>
      <p className="text-[13px] font-medium tabular-nums">
        {limit === null ? used : t("quotas.use", { used, limit: formatQuotaAmount(kind, limit) })}
        {limit === null && <span className="font-normal text-muted"> · {t("quotas.unlimited")}</span>}
      </p>
      {limit !== null && <Meter label={t(`kinds.${kind}`)} value={limit ? amount / limit : 1} />}
    </div>
  );
}

function QuotaDialog({ status: { project, quota }, onClose }: { status: Status; onClose: () => void }) {
  const t = useT();
  const [form, setForm] = useState(() => fillQuotaForm(quota));
  const bind = (name: keyof QuotaForm) => ({
    type: "number",
    value: form[name],
    onChange: (event: { target: HTMLInputElement }) => setForm({ ...form, [name]: event.target.value }),
  });
  async function save() {
    await api.PUT("/api/v1/projects/{project}/quota", { params: { path: { project } }, body: buildQuota(form) });
    await queryClient.invalidateQueries({ queryKey: ["quotas"] });
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("quotas.named", { name: project })}
      description={t("quotas.effect")}
      confirmLabel={t("save")}
      cli={buildQuotaCommand(project, form)}
      onConfirm={save}
    >
      <div className="grid grid-cols-2 gap-4 sm:grid-cols-3">
        {QUOTA_KINDS.map((kind) => (
          <Field key={kind} label={t(`fields.${kind}`)}>
            <Input
              {...bind(kind)}
              min={0}
              step={kind === "workloads" ? 1 : "any"}
              placeholder={t("quotas.unlimited")}
            />
          </Field>
        ))}
        {MODEL_RATES.map((rate) => (
          <Field key={rate} label={t(`fields.${rate}`)}>
            <Input {...bind(rate)} min={1} step={1} placeholder={t("quotas.unlimited")} />
          </Field>
        ))}
        <Field label={t("quotas.priority")} hint={t("quotas.priorityHint")}>
          <Input {...bind("max_priority")} required />
        </Field>
        <Field label={t("quotas.grace")}>
          <Input {...bind("grace_period_s")} required min={0} step="any" />
        </Field>
      </div>
    </ConfirmDialog>
  );
}
