import { keepPreviousData, useMutation, useQuery } from "@tanstack/react-query";
import { Download, FileClock, ShieldCheck } from "lucide-react";
import { useState } from "react";
import { useSearchParams } from "react-router";
import { Can, useHasProjects } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CopyCliCommand,
  DescriptionList,
  EmptyState,
  Field,
  Input,
  Page,
  PageHeader,
  QueryState,
  Select,
  SidePanel,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { useLanguage } from "@/i18n";
import { saveFile } from "@/lib/download";
import { formatDateTime } from "@/lib/format";
import { useDebounced, useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { VerifyDialog } from "./VerifyDialog";

type AuditRecord = Schemas["AuditRecord"];

const PAGE_SIZE = 50;
/** Records are added without a notice. */
const REFRESH_INTERVAL_MS = 10_000;
const TEXT_FILTERS = ["actor", "action", "target", "source"] as const;
const TIME_FILTERS = ["since", "until"] as const;
const TONES = { succeeded: "success", failed: "warning", denied: "danger", unknown: "neutral" } as const;
const OUTCOMES = Object.keys(TONES) as AuditRecord["outcome"][];

/** Show the audit log, newest first. The query string holds the filters. */
export default function AuditPage() {
  const t = useT();
  const [params, setParams] = useSearchParams();
  const [before, setBefore] = useQueryParam("before");
  const settled = new URLSearchParams(useDebounced(params.toString()));
  const filter = readFilter(settled);
  const page = { ...filter, before: Number(settled.get("before")) || undefined, limit: PAGE_SIZE };
  const query = useQuery({
    queryKey: ["audit", page],
    queryFn: () => unwrap(api.GET("/api/v1/audit", { params: { query: page } })),
    placeholderData: keepPreviousData,
    refetchInterval: !before && REFRESH_INTERVAL_MS,
  });
  const next = query.data?.next_before;
  const [opened, setOpened] = useState<AuditRecord>();
  const [isVerifying, setVerifying] = useState(false);
  const download = useMutation({
    mutationFn: () =>
      unwrap(api.GET("/api/v1/audit/export", { params: { query: readFilter(params) }, parseAs: "blob" })),
    onSuccess: (data) => saveFile("audit.jsonl", data),
    onError: toast.error,
  });
  const actions = (
    <>
      <CopyCliCommand
        compact
        args={[
          "admin",
          "audit",
          "ls",
          ...Object.entries(filter).flatMap(([name, value]) => (value ? [`--${name}`, value] : [])),
        ]}
      />
      <Button loading={download.isPending} onClick={() => download.mutate()}>
        <Download />
        {t("export")}
      </Button>
      <Can action="audit.verify">
        <Button onClick={() => setVerifying(true)}>
          <ShieldCheck />
          {t("verify.label")}
        </Button>
      </Can>
    </>
  );
  const clear = params.size > 0 && <Button onClick={() => setParams({})}>{t("clear")}</Button>;
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <Card>
        <Filters />
        <QueryState query={query}>
          {({ records }) =>
            records.length ? (
              <RecordTable records={records} onOpen={setOpened} />
            ) : (
              <EmptyState icon={FileClock} title={t("empty")} description={t("emptyHint")} action={clear} />
            )
          }
        </QueryState>
        {(before || next) && (
          <div className="flex justify-end gap-2 border-t px-4 py-2">
            <Button size="sm" disabled={!before} onClick={() => setBefore("")}>
              {t("newest")}
            </Button>
            <Button size="sm" disabled={!next} onClick={() => setBefore(String(next))}>
              {t("older")}
            </Button>
          </div>
        )}
      </Card>
      {opened && <RecordPanel record={opened} onClose={() => setOpened(undefined)} />}
      {isVerifying && <VerifyDialog onClose={() => setVerifying(false)} />}
    </Page>
  );
}

/** Convert the query string to the API's filter. Its times are in the browser's time zone. */
function readFilter(params: URLSearchParams) {
  const text = (name: string) => params.get(name)?.trim() || undefined;
  const time = (name: string) => new Date(params.get(name) ?? "").toJSON() ?? undefined;
  return {
    actor: text("actor"),
    action: text("action"),
    target: text("target"),
    source: text("source"),
    outcome: OUTCOMES.find((each) => each === params.get("outcome")),
    since: time("since"),
    until: time("until"),
  };
}

function Filters() {
  const t = useT();
  const [params, setParams] = useSearchParams();
  const bind = (name: string) => ({
    value: params.get(name) ?? "",
    onChange({ target: { value } }: { target: { value: string } }) {
      const kept = [...params].filter(([key]) => key !== name && key !== "before");
      setParams(value ? [...kept, [name, value]] : kept, { replace: true, preventScrollReset: true, flushSync: true });
    },
  });
  return (
    <div className="grid grid-cols-2 gap-3 border-b p-4 md:grid-cols-4 xl:grid-cols-[repeat(5,2fr)_3fr_3fr]">
      {TEXT_FILTERS.map((name) => (
        <Field key={name} label={t(name)}>
          <Input {...bind(name)} maxLength={500} autoCapitalize="none" />
        </Field>
      ))}
      <Field label={t("outcome")}>
        <Select {...bind("outcome")}>
          <option value="">{t("anyOutcome")}</option>
          {OUTCOMES.map((each) => (
            <option key={each} value={each}>
              {t(`outcomes.${each}`)}
            </option>
          ))}
        </Select>
      </Field>
      {TIME_FILTERS.map((name) => (
        <Field key={name} label={t(name)}>
          <Input {...bind(name)} type="datetime-local" max="2999-12-31T23:59" />
        </Field>
      ))}
    </div>
  );
}

function RecordTable({ records, onOpen }: { records: readonly AuditRecord[]; onOpen: (record: AuditRecord) => void }) {
  const t = useT();
  const language = useLanguage();
  const hasProjects = useHasProjects();
  return (
    <Table stacked label={t("title")} className="text-[13px]">
      <thead>
        <tr>
          <Th>{t("time")}</Th>
          <Th>{t("actor")}</Th>
          <Th>{t("action")}</Th>
          <Th>{t("target")}</Th>
          {hasProjects && <Th>{t("project")}</Th>}
          <Th>{t("source")}</Th>
          <Th>{t("outcome")}</Th>
        </tr>
      </thead>
      <tbody>
        {records.map((record) => (
          <tr key={record.sequence}>
            <Td className="whitespace-nowrap">
              <button type="button" className="link" onClick={() => onOpen(record)}>
                {formatDateTime(record.time, language)}
              </button>
            </Td>
            <Td className="font-medium wrap-anywhere sm:min-w-32">{record.actor}</Td>
            <Td className="font-mono text-xs">{record.action}</Td>
            <Td className="wrap-anywhere">
              <span className="text-muted">{record.target_kind}</span> {record.target}
            </Td>
            {hasProjects && <Td>{record.project}</Td>}
            <Td className="text-muted">{record.source}</Td>
            <Td>
              <OutcomeBadge record={record} />
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function OutcomeBadge({ record: { outcome } }: { record: AuditRecord }) {
  const t = useT();
  return <Badge tone={TONES[outcome]}>{t(`outcomes.${outcome}`)}</Badge>;
}

function RecordPanel({ record, onClose }: { record: AuditRecord; onClose: () => void }) {
  const t = useT();
  const code = (text: string) => <code className="text-xs">{text}</code>;
  const items = [
    { label: t("time"), value: formatDateTime(record.time) },
    { label: t("actor"), value: record.actor },
    { label: t("source"), value: record.source },
    { label: t("project"), value: record.project },
    { label: t("action"), value: code(record.action) },
    { label: t("target"), value: `${record.target_kind} ${record.target}`.trim() },
    ...Object.entries(record.details).map(([label, value]) => ({ label, value: code(value) })),
    { label: t("hash"), value: code(record.hash) },
    { label: t("previousHash"), value: code(record.previous_hash) },
  ];
  return (
    <SidePanel
      title={t("record", { number: record.sequence })}
      badge={<OutcomeBadge record={record} />}
      onClose={onClose}
    >
      <DescriptionList className="text-[13px]" items={items.filter(({ value }) => value)} />
    </SidePanel>
  );
}
