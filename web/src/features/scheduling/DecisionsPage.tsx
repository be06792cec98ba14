import { useQuery } from "@tanstack/react-query";
import { ChevronRight, Split } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  ErrorState,
  InlineCode,
  Page,
  PageLink,
  QueryState,
  RelativeTime,
  Select,
} from "@/components";
import { allocationsQuery } from "@/features/allocations/queries";
import { claimsQuery } from "@/features/gpus/queries";
import { queueQuery } from "@/features/tasks/queries";
import { WhyButton } from "@/features/tasks/TaskParts";
import { getTaskName, getWorkloadPath } from "@/features/tasks/tasks";
import { useQueryParam } from "@/lib/hooks";
import { DecisionDetails } from "./DecisionDetails";
import { useT } from "./locales";
import { type PlacementRecord, placementsQuery } from "./queries";
import { SchedulingHeader } from "./SchedulingHeader";

const KINDS = ["task", "claim", "allocation", "application"] as const;
const WAITING_ROWS = 5;

/** Show the work that waits, and the latest placement decisions. `?kind=` selects those for one kind of workload. */
export default function DecisionsPage() {
  const t = useT();
  const [param, setParam] = useQueryParam("kind");
  const kind = KINDS.find((each) => each === param);
  const query = useQuery(placementsQuery(kind));
  const filter = (
    <Select aria-label={t("decisions.kind")} value={kind ?? ""} onChange={(event) => setParam(event.target.value)}>
      <option value="">{t("decisions.allKinds")}</option>
      {KINDS.map((each) => (
        <option key={each} value={each}>
          {t(`kinds.${each}`)}
        </option>
      ))}
    </Select>
  );
  return (
    <Page>
      <SchedulingHeader />
      <WaitingCard />
      <Card role="region" aria-label={t("decisions.title")}>
        <CardHeader title={t("decisions.title")} description={t("decisions.hint")} actions={filter} />
        <QueryState query={query}>
          {(records) =>
            records.length ? (
              <div className="divide-y">
                {records.map((record) => (
                  <Decision
                    key={[record.id, record.name, record.attempt, record.deployment_id].join()}
                    record={record}
                  />
                ))}
              </div>
            ) : (
              <EmptyState
                icon={Split}
                title={t("decisions.empty")}
                action={<PageLink to="/tasks/new">{t("decisions.emptyAction")}</PageLink>}
                description={t("decisions.emptyHint")}
              />
            )
          }
        </QueryState>
      </Card>
    </Page>
  );
}

function Decision({ record }: { record: PlacementRecord }) {
  const t = useT();
  const { kind, id, name, attempt } = record;
  const isApp = kind === "application";
  const cli = isApp ? ["deployments", "why", id, "-c", name] : ["tasks", "why", id, "--attempt", attempt];
  return (
    <details data-decision={id} className="group">
      <summary className="flex min-h-11 list-none flex-wrap items-center gap-x-2 px-4 py-2 -outline-offset-2 hover:bg-subtle/50">
        <ChevronRight className="size-4 text-muted transition-transform group-open:rotate-90" />
        <Badge>{t(`kinds.${kind}`)}</Badge>
        <span className="font-medium wrap-anywhere">{isApp ? `${id}/${name}` : name || id}</span>
        {attempt > 1 && <span className="text-xs text-muted">{t("decision.attempt", { number: attempt })}</span>}
        <span className="text-muted wrap-anywhere">→ {record.provider_ids.join(", ")}</span>
        <RelativeTime time={record.decided_at} className="ml-auto text-xs text-muted" />
      </summary>
      <div className="mx-4 mb-4 rounded-lg border">
        <DecisionDetails record={record} />
        <div className="flex flex-wrap items-center justify-between gap-2 border-t py-1.5 pr-2 pl-4 text-[13px]">
          <Link to={getWorkloadPath(kind, id)} className="link">
            {t(`open.${kind}`)}
          </Link>
          <CopyCliCommand args={cli} />
        </div>
      </div>
    </details>
  );
}

function WaitingCard() {
  const t = useT();
  const [limit, setLimit] = useState(WAITING_ROWS);
  const tasks = useQuery(queueQuery);
  const claims = useQuery(claimsQuery);
  const allocations = useQuery(allocationsQuery(false));
  const failed = [tasks, claims, allocations].find(({ data, error }) => error && !data);
  const waiting = [
    ...(tasks.data?.tasks ?? [])
      .filter(({ state }) => state === "queued")
      .map((task) => ({
        ...{ kind: "task" as const, id: task.id, name: getTaskName(task), reason: task.message },
        ...{ priority: task.spec.priority, since: task.created_at },
      })),
    ...(claims.data ?? [])
      .filter(({ status }) => status.phase === "Pending")
      .map(({ id, spec: { container }, status, created_at }) => ({
        ...{ kind: "claim" as const, id, name: container.name, reason: status.reason },
        ...{ priority: container.priority, since: created_at },
      })),
    ...(allocations.data?.allocations ?? [])
      .filter(({ status }) => status === "pending")
      .map(({ allocation_id, name, message, priority, created_at }) => ({
        ...{ kind: "allocation" as const, id: allocation_id, name, reason: message },
        ...{ priority, since: created_at },
      })),
  ].sort((a, b) => b.priority - a.priority || Date.parse(a.since) - Date.parse(b.since));
  if (failed) return <ErrorState error={failed.error} onRetry={failed.refetch} />;
  if (!waiting.length) return null;
  return (
    <Card role="region" aria-label={t("waiting.title")}>
      <CardHeader title={t("waiting.title")} description={t("waiting.order")} />
      <ul className="divide-y">
        {waiting.slice(0, limit).map(({ kind, id, name, reason }) => (
          <li key={id} className="flex flex-wrap items-center gap-x-4 gap-y-2 px-4 py-2.5">
            <div className="min-w-0 flex-1 basis-64">
              <Badge className="mr-2">{t(`kinds.${kind}`)}</Badge>
              <Link to={getWorkloadPath(kind, id)} className="font-medium hover:underline">
                {name ?? id}
              </Link>
              <p className="mt-1 line-clamp-2 text-xs text-muted wrap-anywhere">
                <InlineCode text={reason} />
              </p>
            </div>
            <WhyButton id={id} isWaiting size="sm" />
          </li>
        ))}
      </ul>
      {waiting.length > limit && (
        <div className="flex justify-center border-t px-4 py-2">
          <Button size="sm" onClick={() => setLimit(limit + 10 * WAITING_ROWS)}>
            {t("showMore", { count: waiting.length - limit })}
          </Button>
        </div>
      )}
    </Card>
  );
}
