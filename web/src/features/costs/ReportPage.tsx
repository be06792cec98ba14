import { keepPreviousData, useMutation, useQuery } from "@tanstack/react-query";
import { Coins, Cpu, Download, Gpu, MemoryStick } from "lucide-react";
import { useHasProjects } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Button,
  Card,
  CopyCliCommand,
  EmptyState,
  Field,
  InlineCode,
  LoadingState,
  Page,
  QueryState,
  Select,
  StatGrid,
  StatTile,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { option } from "@/features/tasks/commands";
import { saveFile } from "@/lib/download";
import { formatDateTime } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import {
  AmountCells,
  AmountHeaders,
  CostsHeader,
  DirectionBadge,
  formatAmount,
  PeriodFields,
  useDays,
} from "./CostParts";
import { useT } from "./locales";
import { ModelUsageTable } from "./ModelUsageTable";
import { toPeriod } from "./periods";
import { Statement } from "./Statement";

type Report = Schemas["CostReport"];

const GROUPINGS = ["application", "task", "project", "provider", "machine", "peer", "lease", "model"] as const;
const ROWS = 200;
const TILES = [
  ["core_hours", Cpu],
  ["memory_gib_hours", MemoryStick],
  ["gpu_hours", Gpu],
] as const;

/** Show the usage of a period and its cost. The query string holds the period and the grouping. */
export default function ReportPage() {
  const t = useT();
  const [days, setDays] = useDays();
  const [grouping, setGrouping] = useQueryParam("by", "application");
  const by = GROUPINGS.find((each) => each === grouping) ?? "application";
  const selection = { by, ...toPeriod(days) };
  const query = useQuery({
    queryKey: ["costs", "report", selection],
    queryFn: () => unwrap(api.GET("/api/v1/costs", { params: { query: { ...selection, limit: ROWS } } })),
    placeholderData: keepPreviousData,
  });
  const download = useMutation({
    mutationFn: () => unwrap(api.GET("/api/v1/costs/export", { params: { query: selection }, parseAs: "blob" })),
    onSuccess: (data) => saveFile(`costs-by-${by}-${days.first}.csv`, data),
    onError: toast.error,
  });
  return (
    <Page>
      <CostsHeader />
      <div className="flex flex-wrap items-end gap-3">
        <PeriodFields days={days} onChange={setDays} />
        <Field label={t("report.by")} className="w-44">
          <Select value={by} onChange={(event) => setGrouping(event.target.value)}>
            {GROUPINGS.map((each) => (
              <option key={each} value={each}>
                {t(each === "project" ? "statement.option" : `groupings.${each}`)}
              </option>
            ))}
          </Select>
        </Field>
        <div className="ml-auto flex items-center gap-2">
          <CopyCliCommand
            compact
            args={[
              "admin",
              "costs",
              "ls",
              "--by",
              by,
              ...option("--since", selection.start),
              ...option("--until", selection.end),
            ]}
          />
          <Button loading={download.isPending} onClick={() => download.mutate()}>
            <Download />
            {t("report.export")}
          </Button>
        </div>
      </div>
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(report) => <ReportDetails report={report} />}
      </QueryState>
    </Page>
  );
}

function ReportDetails({ report }: { report: Report }) {
  const t = useT();
  const { rows, total, unpriced_providers: unpriced } = report;
  const hasLent = rows.some(({ direction }) => direction === "lent");
  if (report.by === "model") return <ReportCard report={report} />;
  return (
    <>
      <StatGrid>
        <StatTile
          label={t("cost")}
          icon={Coins}
          tone="accent"
          value={formatAmount(total.cost)}
          hint={hasLent && t("report.excludesLent")}
        />
        {TILES.map(([name, icon]) => (
          <StatTile key={name} label={t(`amounts.${name}`)} icon={icon} value={formatAmount(total[name])} />
        ))}
      </StatGrid>
      {unpriced.length > 0 && (
        <Alert title={t("report.unpriced", { names: unpriced.join(", ") })}>
          <p>
            <InlineCode text={report.hint} />
          </p>
        </Alert>
      )}
      <ReportCard report={report} />
      {rows.map((row) => row.charges.length > 0 && <Statement key={row.project} report={report} row={row} />)}
    </>
  );
}

function ReportCard({ report }: { report: Report }) {
  const t = useT();
  const shown = report.rows.length + report.models.length;
  const table = report.by === "model" ? <ModelUsageTable usage={report.models} /> : <ReportTable report={report} />;
  return (
    <Card>
      {shown ? table : <EmptyState icon={Coins} title={t("report.empty")} />}
      {report.row_count > shown && (
        <p className="border-t px-4 py-2 text-xs text-muted">
          {t("report.truncated", { shown, total: report.row_count })}
        </p>
      )}
    </Card>
  );
}

function ReportTable({ report: { rows, by } }: { report: Report }) {
  const t = useT();
  const hasOwners = by === "peer" || by === "lease";
  return (
    <Table label={t("report.title")}>
      <thead>
        <tr>
          <Th>{t(`groupings.${by}`)}</Th>
          <AmountHeaders />
          {hasOwners && <Th className="text-right">{t("report.ownerCost")}</Th>}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, index) => (
          <tr key={index}>
            <Subject row={row} />
            <AmountCells usage={row.usage} />
            {hasOwners && (
              <Td
                className="text-right"
                title={
                  row.owner_fetched_at ? t("report.fetched", { time: formatDateTime(row.owner_fetched_at) }) : undefined
                }
              >
                {row.owner_usage ? formatAmount(row.owner_usage.cost) : "—"}
              </Td>
            )}
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function Subject({ row }: { row: Schemas["CostRow"] }) {
  const t = useT();
  const hasProjects = useHasProjects();
  const workload = row.workload ?? (row.kind && t(`kinds.${row.kind}`));
  const place = [row.peer_name ?? row.peer_id, row.provider_id];
  const [name = row.project, ...details] = [row.title, workload, ...place, hasProjects && row.project].filter(Boolean);
  return (
    <Td className="min-w-48 wrap-anywhere">
      <span className="font-medium">{name ?? "—"}</span>
      <DirectionBadge direction={row.direction} />
      <p className="text-xs text-muted">{details.join(" · ")}</p>
    </Td>
  );
}
