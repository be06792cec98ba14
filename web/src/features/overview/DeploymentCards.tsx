import { useQuery } from "@tanstack/react-query";
import { CircleCheck, Rocket } from "lucide-react";
import { Link } from "react-router";
import type { Schemas } from "@/api/client";
import {
  Card,
  CardHeader,
  EmptyState,
  InlineCode,
  Meter,
  PageLink,
  QueryState,
  RelativeTime,
  StatusBadge,
} from "@/components";
import { useT as useDeploymentsT } from "@/features/deployments/locales";
import { describeFailure } from "@/i18n/errors";
import { formatCommit, formatDuration } from "@/lib/format";
import { useNow } from "@/lib/hooks";
import { useT } from "./locales";
import { deploymentsQuery } from "./queries";
import { measureProgress } from "./summary";

type Deployment = Schemas["Deployment"];

const ROWS = 6;
const MAX_RUNNING = 20;
const ROW = "px-4 py-2.5 -outline-offset-2 hover:bg-subtle/50";

/** Show the running deployments, followed by the latest finished ones. */
export function DeploymentsCard() {
  const t = useT();
  const running = useQuery(deploymentsQuery(["running"], MAX_RUNNING)).data ?? [];
  const recent = useQuery(deploymentsQuery(["succeeded", "failed", "rolled-back", "cancelled"], ROWS));
  return (
    <Card role="region" aria-label={t("deployments.title")}>
      <CardHeader title={t("deployments.title")} />
      <QueryState query={recent}>
        {(latest) => {
          const others = latest.filter(({ id }) => !running.some((each) => each.id === id));
          const shown = [...running, ...others].slice(0, Math.max(ROWS, running.length));
          if (shown.length === 0)
            return (
              <EmptyState
                icon={Rocket}
                title={t("deployments.empty")}
                action={<PageLink to="/apps">{t("deployments.emptyAction")}</PageLink>}
                description={t("deployments.emptyHint")}
              />
            );
          return (
            <ul className="divide-y">
              {shown.map((each) => (
                <DeploymentRow key={each.id} deployment={each} />
              ))}
            </ul>
          );
        }}
      </QueryState>
    </Card>
  );
}

/** Show the latest deployments that failed or were rolled back, with the reason. */
export function FailuresCard() {
  const t = useT();
  const query = useQuery(deploymentsQuery(["failed", "rolled-back"], 4));
  return (
    <Card role="region" aria-label={t("failures.title")} className="flex flex-col">
      <CardHeader title={t("failures.title")} />
      <QueryState query={query}>
        {(failures) =>
          failures.length ? (
            <ul className="divide-y">
              {failures.map((each) => (
                <FailureRow key={each.id} deployment={each} />
              ))}
            </ul>
          ) : (
            <EmptyState
              icon={CircleCheck}
              title={t("failures.empty")}
              description={t("failures.emptyHint")}
              className="flex-1"
            />
          )
        }
      </QueryState>
    </Card>
  );
}

function DeploymentRow({ deployment }: { deployment: Deployment }) {
  const t = useT();
  const deploymentsT = useDeploymentsT();
  const { cause, progress, status, started_at, finished_at } = deployment;
  const { done, total } = measureProgress(deployment);
  const steps = t("deployments.progress", { done, count: total });
  return (
    <li>
      <Link to={getPath(deployment)} className={`flex items-center gap-4 ${ROW}`}>
        <div className="min-w-0 flex-1">
          <Name deployment={deployment} />
          <p className="truncate text-xs text-muted">
            {deploymentsT(`causes.${cause}`)} ·{" "}
            {progress?.commit && (
              <>
                <code>{formatCommit(progress.commit)}</code> ·{" "}
              </>
            )}
            <RelativeTime time={started_at} />
          </p>
        </div>
        {status === "running" && total > 0 && (
          <div className="w-32 max-sm:hidden">
            <p className="mb-1 text-xs text-muted">{steps}</p>
            <Meter label={steps} value={done} max={total} tone="accent" />
          </div>
        )}
        <span className="min-w-12 text-right text-xs text-muted tabular-nums">
          {finished_at ? (
            formatDuration((Date.parse(finished_at) - Date.parse(started_at)) / 1000)
          ) : (
            <Elapsed since={started_at} />
          )}
        </span>
        <span className="flex w-24 justify-end">
          <StatusBadge kind="deployment" status={status} />
        </span>
      </Link>
    </li>
  );
}

function FailureRow({ deployment }: { deployment: Deployment }) {
  const { failure } = deployment;
  return (
    <li>
      <Link to={getPath(deployment)} className={`flex flex-col gap-1 ${ROW}`}>
        <div className="flex items-baseline justify-between gap-3">
          <Name deployment={deployment} />
          <RelativeTime time={deployment.finished_at} className="text-xs text-muted" />
        </div>
        {failure && (
          <>
            <p className="line-clamp-2 text-[13px] wrap-anywhere">
              <InlineCode text={describeFailure(failure)} />
            </p>
            <p className="truncate font-mono text-xs text-danger">
              {[failure.code, failure.component].filter(Boolean).join(" · ")}
            </p>
          </>
        )}
      </Link>
    </li>
  );
}

function Name({ deployment }: { deployment: Deployment }) {
  return (
    <p className="truncate font-medium">
      {deployment.app} <span className="font-normal text-muted">#{deployment.number}</span>
    </p>
  );
}

function Elapsed({ since }: { since: string }) {
  return formatDuration(Math.max(1, Math.round((useNow() - Date.parse(since)) / 1000)));
}

function getPath({ app, id }: Deployment): string {
  return `/apps/${app}/deployments/${id}`;
}
