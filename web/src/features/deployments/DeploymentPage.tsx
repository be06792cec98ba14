import { useQuery } from "@tanstack/react-query";
import { Link, Navigate, useParams } from "react-router";
import { Can } from "@/access";
import {
  Alert,
  Button,
  Card,
  ErrorState,
  ExternalLink,
  InlineCode,
  LoadingState,
  Page,
  Problem,
  QueryState,
  RelativeTime,
  Spinner,
  StatusBadge,
  TemporalLink,
} from "@/components";
import { isResource } from "@/features/app/lifecycle";
import { appQuery } from "@/features/app/queries";
import { KeepContainersPrompt, SavedFilesCard } from "@/features/app/SavedFiles";
import { formatCommit } from "@/lib/format";
import { ProblemList } from "../app/ProblemList";
import { BuildOutput } from "./BuildOutput";
import { ComponentsCard } from "./ComponentsCard";
import { DeploymentActions } from "./DeploymentActions";
import { Duration } from "./Duration";
import { FailureCard } from "./FailureCard";
import { getDeploymentPath } from "./follow";
import { useT } from "./locales";
import { MissingVariablesCard } from "./MissingVariablesForm";
import {
  type Deployment,
  deploymentQuery,
  type Progress,
  planQuery,
  progressQuery,
  recentDeploymentsQuery,
  useRunProgress,
} from "./queries";
import { findLatestRequest } from "./retry";
import { TimelineCard } from "./TimelineCard";

/** Show a deployment. Instead of its ID, such as `shop.4`, the address may have the ID of its run. */
export default function DeploymentPage() {
  const { app = "", id = "" } = useParams();
  return id.includes(".") ? (
    <StoredChange key={id} app={app} id={id} />
  ) : (
    <StartedChange key={id} app={app} runId={id} />
  );
}

function StartedChange({ app, runId }: { app: string; runId: string }) {
  const t = useT();
  const { progress, error } = useRunProgress(app, runId);
  if (progress?.deployment_id) return <Navigate replace to={getDeploymentPath(progress.deployment_id)} />;
  if (error) return <Problem error={error} />;
  const ended = progress && progress.status !== "running";
  return (
    <Page>
      <div className="flex min-h-8 flex-wrap items-center gap-3">
        <h2 className="text-base font-semibold">{t(ended ? "notStarted" : "starting")}</h2>
        {ended ? <StatusBadge kind="deployment" status={progress.status} /> : <Spinner />}
        <span className="ml-auto">
          <TemporalLink run={{ workflow_id: `change.${app}`, run_id: runId }} />
        </span>
      </div>
      {progress?.failure && <FailureCard id={app} failure={progress.failure} />}
      {!ended && (
        <Card>
          <LoadingState rows={5} />
        </Card>
      )}
    </Page>
  );
}

function StoredChange({ app, id }: { app: string; id: string }) {
  const query = useQuery(deploymentQuery(app, id));
  return <QueryState query={query}>{(deployment) => <DeploymentView deployment={deployment} />}</QueryState>;
}

function DeploymentView({ deployment }: { deployment: Deployment }) {
  const t = useT();
  const { app, id, cause, previous_revision } = deployment;
  const progress = useProgress(deployment);
  const plan = useQuery(planQuery(deployment, progress.timeline.attempt));
  const recent = useQuery(recentDeploymentsQuery(app)).data?.deployments ?? [];
  const latest = findLatestRequest(recent);
  const newer = latest && latest.number > deployment.number ? latest : undefined;
  const unsuccessful = progress.status !== "running" && progress.status !== "succeeded";
  const retryable = unsuccessful && latest?.id === id && cause !== "stop" && cause !== "delete";
  const owner = useQuery({ ...appQuery(app), enabled: retryable }).data;
  const runsResource = !!owner && isResource(owner);
  const facts = [
    { label: t("cause"), value: t(`causes.${cause}`) },
    { label: t("revision"), value: progress.revision > 0 && `r${progress.revision}` },
    {
      label: t("commit"),
      value: progress.commit && <code title={progress.commit}>{formatCommit(progress.commit)}</code>,
    },
    { label: t("started"), value: <RelativeTime time={deployment.started_at} /> },
    { label: t("duration"), value: <Duration deployment={deployment} /> },
    { label: t("actor"), value: deployment.actor },
  ];

  return (
    <Page>
      <div className="flex flex-wrap items-center justify-between gap-x-6 gap-y-2">
        <div className="flex items-center gap-3" data-testid="deployment-status">
          <h2 className="text-base font-semibold">{t("title", { number: deployment.number })}</h2>
          <StatusBadge kind="deployment" status={progress.status} />
        </div>
        <DeploymentActions deployment={deployment} progress={progress} retryable={retryable && !runsResource} />
        <dl className="flex basis-full flex-wrap gap-x-4 gap-y-0.5 text-xs">
          {facts
            .filter((fact) => fact.value)
            .map(({ label, value }) => (
              <div key={label} className="flex items-baseline gap-1.5">
                <dt className="text-muted">{label}</dt>
                <dd>{value}</dd>
              </div>
            ))}
        </dl>
      </div>
      {progress.failure && (
        <FailureCard id={id} failure={newer ? { ...progress.failure, hint: "" } : progress.failure} />
      )}
      <ProblemList problems={progress.problems} />
      {retryable && !runsResource && !!progress.failure?.variables?.length && (
        <Can action="app.deploy">
          <MissingVariablesCard app={app} variables={progress.failure.variables} />
        </Can>
      )}
      {progress.failure?.where === "keep_containers" && latest?.id === id && (
        <KeepContainersPrompt app={app} cause={cause} />
      )}
      {progress.status === "succeeded" && recent[0]?.id === id && cause !== "stop" && cause !== "delete" && (
        <Addresses app={app} revision={progress.revision} />
      )}
      {retryable && runsResource && (
        <Alert
          title={t("retryResource")}
          action={
            <Link className="link" to={`/resources/${app}`}>
              {t("openResource")}
            </Link>
          }
        />
      )}
      {unsuccessful && newer && (
        <Alert
          title={t("superseded")}
          action={
            <Link className="link" to={getDeploymentPath(newer.id)}>
              {t("title", { number: newer.number })}
            </Link>
          }
        />
      )}
      {progress.status === "rolled-back" && previous_revision > 0 && !newer && (
        <Alert title={t("restored", { revision: previous_revision })} />
      )}
      <Notes tone="warning" title={t("leftovers")} notes={progress.rollback_leftovers} />
      <SavedFilesCard app={app} deployment={id} />
      <TimelineCard progress={progress} plan={plan.data} />
      <BuildOutput deployment={deployment} progress={progress} />
      {plan.error && <ErrorState error={plan.error} onRetry={plan.refetch} />}
      <ComponentsCard progress={progress} plan={plan.data} />
      <Notes tone="info" title={t("notes")} notes={plan.data?.notes ?? []} />
    </Page>
  );
}

function useProgress(deployment: Deployment): Progress {
  const { app, id, revision, status, failure } = deployment;
  const live = useQuery(progressQuery(deployment)).data;
  if (status === "running" && live) return live;
  // A deployment that was interrupted and replaced has no stored progress.
  const timeline = { steps: [], operations: [], attempt: 0 };
  const blank = {
    app,
    deployment_id: id,
    revision,
    commit: "",
    step: "",
    components: [],
    rollback_leftovers: [],
    problems: [],
    timeline,
  };
  const stored = deployment.progress;
  return { ...blank, ...stored, status, failure: failure ?? stored?.failure ?? null };
}

function Addresses({ app, revision }: { app: string; revision: number }) {
  const t = useT();
  const { data } = useQuery(appQuery(app));
  if (data?.status !== "running") return null;
  return (
    <Alert
      tone="success"
      title={t("running", { revision })}
      action={
        <Button asChild size="sm">
          <Link to={`/apps/${app}/logs`}>{t("viewLogs")}</Link>
        </Button>
      }
    >
      {Object.entries(data.addresses).map(([component, address]) => (
        <p key={component} className="flex gap-2">
          {component}
          <ExternalLink href={address} />
        </p>
      ))}
    </Alert>
  );
}

function Notes({ tone, title, notes }: { tone: "info" | "warning"; title: string; notes: readonly string[] }) {
  if (!notes.length) return null;
  return (
    <Alert tone={tone} title={title}>
      {[...new Set(notes)].map((note) => (
        <p key={note}>
          <InlineCode text={note} />
        </p>
      ))}
    </Alert>
  );
}
