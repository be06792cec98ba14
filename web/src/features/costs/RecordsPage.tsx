import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Coins } from "lucide-react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Card, CardHeader, CopyCliCommand, EmptyState, Page, QueryState, Table, Td, Th } from "@/components";
import { option } from "@/features/tasks/commands";
import { useLanguage } from "@/i18n";
import { formatDateTime, formatDuration } from "@/lib/format";
import { AmountCells, AmountHeaders, CostsHeader, DirectionBadge, PeriodFields, useDays } from "./CostParts";
import { useT } from "./locales";
import { toPeriod } from "./periods";

const ROWS = 500;

/** List the owners' usage records of peer leases, both borrowed and lent. */
export default function RecordsPage() {
  const t = useT();
  const [days, setDays] = useDays();
  const period = toPeriod(days);
  const query = useQuery({
    queryKey: ["costs", "records", period],
    queryFn: () => unwrap(api.GET("/api/v1/costs/records", { params: { query: { ...period, limit: ROWS } } })),
    placeholderData: keepPreviousData,
  });
  const command = (
    <CopyCliCommand
      compact
      args={["admin", "costs", "records", ...option("--since", period.start), ...option("--until", period.end)]}
    />
  );
  return (
    <Page>
      <CostsHeader />
      <div className="flex flex-wrap items-end gap-3">
        <PeriodFields days={days} onChange={setDays} />
      </div>
      <Card>
        <CardHeader title={t("records.title")} description={t("records.hint")} actions={command} />
        <QueryState query={query}>
          {({ records }) =>
            records.length ? <RecordTable records={records} /> : <EmptyState icon={Coins} title={t("records.empty")} />
          }
        </QueryState>
        {query.data?.is_truncated && (
          <p className="border-t px-4 py-2 text-xs text-muted">{t("records.truncated", { total: ROWS })}</p>
        )}
      </Card>
    </Page>
  );
}

function RecordTable({ records }: { records: readonly Schemas["OwnerUsageRecord"][] }) {
  const t = useT();
  const language = useLanguage();
  return (
    <Table label={t("records.title")}>
      <thead>
        <tr>
          <Th>{t("records.peer")}</Th>
          <Th>{t("records.instance")}</Th>
          <Th>{t("records.time")}</Th>
          <AmountHeaders />
        </tr>
      </thead>
      <tbody>
        {records.map((record, index) => (
          <tr key={index}>
            <Td className="whitespace-nowrap">
              <span className="font-medium">{record.peer_name ?? record.peer_id}</span>
              <DirectionBadge direction={record.direction} />
            </Td>
            <Td className="min-w-48 wrap-anywhere">
              <code className="text-xs">{record.instance}</code>
              <p className="text-xs text-muted">{[record.provider_id, record.project].filter(Boolean).join(" · ")}</p>
            </Td>
            <Td className="whitespace-nowrap text-[13px]">
              {formatDateTime(record.start, language)}
              <p className="text-xs text-muted">
                {formatDuration((Date.parse(record.end) - Date.parse(record.start)) / 1000, language)}
                {!record.is_final && ` · ${t("records.open")}`}
              </p>
            </Td>
            <AmountCells usage={record.usage} />
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
