import { useQuery } from "@tanstack/react-query";
import { Activity, Boxes, CircleCheck, CircleX, RotateCw, SearchX, TriangleAlert } from "lucide-react";
import { useId, useMemo } from "react";
import { Link, useSearchParams } from "react-router";
import { Can } from "@/access";
import { api, unwrap, withQuery } from "@/api/client";
import {
  Button,
  Card,
  CardHeader,
  EmptyState,
  IconButton,
  Page,
  PageHeader,
  QueryState,
  RelativeTime,
  SearchInput,
  Select,
  Skeleton,
  StatGrid,
  StatTile,
} from "@/components";
import { formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { StatusTable } from "./StatusTable";
import { type AppStatus, countStatuses, filterStatuses, RUN_STATUSES } from "./statuses";
import { TopologyCard } from "./TopologyCard";

const INTERVALS = ["10", "30", "60", "never"] as const;
const DEFAULT_INTERVAL = "30";

/** Show the status and usage of all applications, and the topology. */
export default function StatusPage() {
  const t = useT();
  const intervalId = useId();
  const [requested, chooseInterval] = useQueryParam("refresh", DEFAULT_INTERVAL);
  const interval = INTERVALS.find((each) => each === requested) ?? DEFAULT_INTERVAL;
  const query = useQuery({
    queryKey: ["apps", "status"],
    queryFn: () => unwrap(api.GET("/api/status", { params: { query: { logs: 0 } } })),
    refetchInterval: interval !== "never" && Number(interval) * 1000,
    refetchOnWindowFocus: interval !== "never",
  });
  const actions = (
    <>
      <label htmlFor={intervalId} className="text-[13px] text-muted">
        {t("autoRefresh")}
      </label>
      <Select
        id={intervalId}
        className="w-34"
        value={interval}
        onChange={(event) => chooseInterval(event.target.value)}
      >
        {INTERVALS.map((each) => (
          <option key={each} value={each}>
            {t(`intervals.${each}`)}
          </option>
        ))}
      </Select>
      <IconButton variant="secondary" label={t("refresh")} onClick={() => query.refetch()}>
        <RotateCw />
      </IconButton>
    </>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <QueryState query={query} loading={<Skeleton className="h-72" />}>
        {(apps) => (
          <>
            <Tiles apps={apps} />
            <Applications apps={apps} updatedAt={query.dataUpdatedAt} />
          </>
        )}
      </QueryState>
      <Can action="network.read">
        <TopologyCard />
      </Can>
    </Page>
  );
}

function Tiles({ apps }: { apps: readonly AppStatus[] }) {
  const t = useT();
  const counts = countStatuses(apps);
  const total = { count: apps.length, total: formatNumber(apps.length) };
  const tiles = [
    { key: "running", icon: CircleCheck, tone: "success", hint: t("runningHint", total) },
    { key: "warning", icon: TriangleAlert, tone: "warning", hint: t("warningHint") },
    { key: "error", icon: CircleX, tone: "danger", hint: t("errorHint") },
    { key: "instances", icon: Boxes, tone: "accent", hint: t("instancesHint", { count: counts.nodes }) },
  ] as const;
  return (
    <StatGrid>
      {tiles.map(({ key, tone, ...tile }) => (
        <StatTile
          key={key}
          {...tile}
          label={t(key)}
          value={formatNumber(counts[key])}
          tone={counts[key] ? tone : "neutral"}
        />
      ))}
    </StatGrid>
  );
}

function Applications({ apps, updatedAt }: { apps: readonly AppStatus[]; updatedAt: number }) {
  const t = useT();
  const [params] = useSearchParams();
  const [search, setSearch] = useQueryParam("q");
  const [requested, setStatus] = useQueryParam("status");
  const status = RUN_STATUSES.find((each) => each === requested) ?? "";
  const shown = useMemo(() => filterStatuses(apps, { search, status }), [apps, search, status]);
  if (!apps.length) {
    const action = (
      <Can action="app.create">
        <Button variant="primary" asChild>
          <Link to="/import">{t("import")}</Link>
        </Button>
      </Can>
    );
    return (
      <Card>
        <EmptyState icon={Activity} title={t("emptyTitle")} description={t("emptyDescription")} action={action} />
      </Card>
    );
  }
  const filters = (
    <>
      <SearchInput
        label={t("search")}
        className="w-46 sm:w-56"
        value={search}
        onChange={(event) => setSearch(event.target.value)}
      />
      <Select
        aria-label={t("filter")}
        className="w-32"
        value={status}
        onChange={(event) => setStatus(event.target.value)}
      >
        <option value="">{t("allStatuses")}</option>
        {RUN_STATUSES.map((each) => (
          <option key={each} value={each}>
            {t(each)}
          </option>
        ))}
      </Select>
    </>
  );
  const updated = (
    <>
      {t("updated")} <RelativeTime time={updatedAt} />
    </>
  );
  const clear = (
    <Button asChild>
      <Link to={{ search: withQuery("", { refresh: params.get("refresh") }) }} replace>
        {t("clearFilters")}
      </Link>
    </Button>
  );
  return (
    <Card>
      <CardHeader title={t("table")} description={updated} actions={filters} />
      {shown.length ? <StatusTable apps={shown} /> : <EmptyState icon={SearchX} title={t("noMatch")} action={clear} />}
    </Card>
  );
}
