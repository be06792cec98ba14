import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Rocket, Undo2 } from "lucide-react";
import { Link, useNavigate, useParams, useSearchParams } from "react-router";
import { api, unwrap, withQuery } from "@/api/client";
import {
  Anchor,
  Button,
  Card,
  CardHeader,
  EmptyState,
  Page,
  QueryState,
  RelativeTime,
  Select,
  StatusBadge,
  Table,
  Td,
  Th,
  useStatusLabel,
} from "@/components";
import { EventsCard } from "@/features/app/EventsCard";
import { isResource } from "@/features/app/lifecycle";
import { useApp } from "@/features/app/queries";
import { RevisionPanel } from "@/features/app/RevisionPanel";
import { RolloutsCard } from "@/features/rollouts/RolloutCards";
import { describeFailure } from "@/i18n/errors";
import { formatCommit } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { Duration } from "./Duration";
import { getDeploymentPath } from "./follow";
import { useT } from "./locales";
import { en } from "./locales/en";
import type { Deployment } from "./queries";

const PAGE_SIZE = 10;
const STATUSES = ["running", "succeeded", "failed", "rolled-back", "cancelled"] as const;
const CAUSES = Object.keys(en.causes) as Deployment["cause"][];

/** Show what has changed in an application: its rollouts, its deployments with their revisions, and its events. */
export default function DeploymentsTab() {
  const app = useApp();
  const [revision] = useQueryParam("revision");
  return (
    <Page>
      {!isResource(app) && <RolloutsCard app={app} />}
      <HistoryCard hasRevisions={!isResource(app)} />
      <Anchor id="events">
        <EventsCard />
      </Anchor>
      {revision && !isResource(app) && <RevisionPanel />}
    </Page>
  );
}

function HistoryCard({ hasRevisions }: { hasRevisions: boolean }) {
  const t = useT();
  const statusLabel = useStatusLabel();
  const { app = "" } = useParams();
  const [params, setParams] = useSearchParams();
  const filters = {
    status: STATUSES.find((each) => each === params.get("status")),
    cause: CAUSES.find((each) => each === params.get("cause")),
  };
  const before = Number(params.get("before")) || undefined;
  const query = useQuery({
    queryKey: ["app", app, "deployment-history", filters, before],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/apps/{app}/deployments", {
          params: { path: { app }, query: { ...filters, before, limit: PAGE_SIZE + 1 } },
        }),
      ),
    placeholderData: keepPreviousData,
  });
  const show = (change: Record<string, string>) =>
    setParams(
      Object.entries({ ...filters, ...change }).flatMap(([name, value]): [string, string][] =>
        value ? [[name, value]] : [],
      ),
    );
  const filtered = filters.status || filters.cause || before;

  const controls = (
    <>
      <Select
        aria-label={t("status")}
        value={filters.status ?? ""}
        onChange={(event) => show({ status: event.target.value })}
      >
        <option value="">{t("history.allStatuses")}</option>
        {STATUSES.map((status) => (
          <option key={status} value={status}>
            {statusLabel(status === "running" ? "in-progress" : status)}
          </option>
        ))}
      </Select>
      <Select
        aria-label={t("cause")}
        value={filters.cause ?? ""}
        onChange={(event) => show({ cause: event.target.value })}
      >
        <option value="">{t("history.allCauses")}</option>
        {CAUSES.map((cause) => (
          <option key={cause} value={cause}>
            {t(`causes.${cause}`)}
          </option>
        ))}
      </Select>
      {hasRevisions && (
        <Button asChild>
          <Link to="?revision=latest">
            <Undo2 />
            {t("history.revisions")}
          </Link>
        </Button>
      )}
    </>
  );
  return (
    <Card>
      <CardHeader title={t("history.title")} actions={controls} />
      <QueryState query={query}>
        {({ deployments }) => (
          <>
            {deployments.length ? (
              <HistoryTable deployments={deployments.slice(0, PAGE_SIZE)} />
            ) : (
              <EmptyState
                icon={Rocket}
                title={t(filtered ? "history.noMatch" : "history.empty")}
                description={!filtered && t("history.emptyHint")}
                action={filtered && <Button onClick={() => setParams({})}>{t("history.clear")}</Button>}
              />
            )}
            {(before || deployments.length > PAGE_SIZE) && (
              <div className="flex justify-end gap-2 border-t px-4 py-2">
                <Button size="sm" disabled={!before} onClick={() => show({})}>
                  {t("history.newest")}
                </Button>
                <Button
                  size="sm"
                  disabled={deployments.length <= PAGE_SIZE}
                  onClick={() => show({ before: String(deployments[PAGE_SIZE - 1]?.number) })}
                >
                  {t("history.older")}
                </Button>
              </div>
            )}
          </>
        )}
      </QueryState>
    </Card>
  );
}

function HistoryTable({ deployments }: { deployments: readonly Deployment[] }) {
  const t = useT();
  const navigate = useNavigate();
  return (
    <Table label={t("history.title")}>
      <thead>
        <tr>
          <Th>{t("history.deployment")}</Th>
          <Th>{t("status")}</Th>
          <Th className="max-sm:hidden">{t("revision")}</Th>
          <Th className="w-2/5 max-lg:hidden">{t("failure.title")}</Th>
          <Th className="max-md:hidden">{t("actor")}</Th>
          <Th>{t("started")}</Th>
          <Th className="text-right max-sm:hidden">{t("duration")}</Th>
        </tr>
      </thead>
      <tbody>
        {deployments.map((each) => (
          <tr
            key={each.id}
            className="cursor-pointer whitespace-nowrap"
            onClick={(event) => (event.target as Element).closest("a") || navigate(getDeploymentPath(each.id))}
          >
            <Td>
              <Link className="link font-medium" to={getDeploymentPath(each.id)}>
                #{each.number} {t(`causes.${each.cause}`)}
              </Link>
            </Td>
            <Td>
              <StatusBadge kind="deployment" status={each.status} />
            </Td>
            <Td className="max-sm:hidden">
              {each.revision ? <RevisionLink number={each.revision} /> : "—"}
              <code className="ml-2 text-xs text-muted">{formatCommit(each.progress?.commit ?? "")}</code>
            </Td>
            <Td className="max-w-0 truncate text-muted max-lg:hidden" title={each.failure?.message}>
              {each.failure && <code className="mr-2 text-xs text-danger">{each.failure.code}</code>}
              {describeFailure(each.failure) || "—"}
            </Td>
            <Td className="text-muted max-md:hidden">{each.actor}</Td>
            <Td className="text-muted">
              <RelativeTime time={each.started_at} />
            </Td>
            <Td className="text-right text-muted max-sm:hidden">
              <Duration deployment={each} />
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function RevisionLink({ number }: { number: number }) {
  const [params] = useSearchParams();
  if (isResource(useApp())) return `r${number}`;
  return (
    <Link className="link" to={withQuery("", { ...Object.fromEntries(params), revision: number })}>
      r{number}
    </Link>
  );
}
