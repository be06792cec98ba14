import { useQuery } from "@tanstack/react-query";
import { Boxes, CircleCheck, Database, Network, Server } from "lucide-react";
import { Link } from "react-router";
import { useCan } from "@/access";
import { useConnection } from "@/api/live";
import { Alert, Card, CardHeader, EmptyState, ErrorState, InlineCode, LoadingState, StatusBadge } from "@/components";
import { resourcesQuery } from "@/features/resources/queries";
import { useT } from "./locales";
import { appsQuery, dependenciesQuery, peersQuery, providersQuery } from "./queries";
import { type Issue, listIssues } from "./summary";

const ICONS = { app: Boxes, resource: Database, provider: Server, peer: Network };
const MAX_ISSUES = 5;

/** Show what needs attention now: the node's dependencies, members, providers, resources and applications. */
export function HealthCard() {
  const t = useT();
  const link = (
    <Link to="/status" className="link text-[13px]">
      {t("health.link")}
    </Link>
  );
  return (
    <Card role="region" aria-label={t("health.title")} className="flex flex-col">
      <CardHeader title={t("health.title")} actions={link} />
      <Findings />
    </Card>
  );
}

function Findings() {
  const t = useT();
  const apps = useQuery(appsQuery);
  const providers = useQuery(providersQuery);
  const peers = useQuery(peersQuery);
  const resources = useQuery({ ...resourcesQuery, enabled: useCan()("resource.read") });
  const dependencies = useQuery(dependenciesQuery);
  const failed = [apps, providers, peers, resources, dependencies].find((query) => query.isError);
  // Unlike the other cards, this one never shows old data: it would claim that everything works.
  if (useConnection() === "disconnected")
    return <EmptyState title={t("health.unknown")} description={t("health.unknownHint")} className="flex-1" />;
  if (failed) return <ErrorState error={failed.error} onRetry={failed.refetch} className="m-4" />;
  if (!apps.data || !providers.data || peers.isLoading || resources.isLoading || dependencies.isPending)
    return <LoadingState />;
  const issues = listIssues(peers.data ?? [], providers.data, resources.data ?? [], apps.data.apps);
  const hidden = issues.slice(MAX_ISSUES).length + apps.data.total - apps.data.apps.length;
  if (dependencies.data && issues.length === 0) {
    return (
      <EmptyState
        icon={CircleCheck}
        title={t("health.fine")}
        description={t("health.fineHint")}
        className="flex-1 py-6 [&_svg]:text-success"
      />
    );
  }
  return (
    <>
      {!dependencies.data && (
        <Alert tone="danger" title={t("health.dependencies")} className="m-4">
          <p>
            <InlineCode text={t("health.dependenciesHint")} />
          </p>
        </Alert>
      )}
      <ul className="divide-y">
        {issues.slice(0, MAX_ISSUES).map((issue) => (
          <IssueRow key={`${issue.kind}/${issue.name}`} issue={issue} />
        ))}
        {hidden > 0 && <li className="px-4 py-2.5 text-xs text-muted">{t("health.more", { count: hidden })}</li>}
      </ul>
    </>
  );
}

function IssueRow({ issue }: { issue: Issue }) {
  const t = useT();
  const Icon = ICONS[issue.kind];
  return (
    <li>
      <Link to={issue.to} className="flex items-start gap-3 px-4 py-2.5 -outline-offset-2 hover:bg-subtle/50">
        <Icon className="mt-0.5 size-4 shrink-0 text-muted" />
        <div className="min-w-0 flex-1">
          <p className="truncate font-medium">{issue.name}</p>
          <p className="line-clamp-2 text-xs text-muted wrap-anywhere">
            <InlineCode text={issue.reason || t(`health.${issue.kind}`)} />
          </p>
        </div>
        <StatusBadge status={issue.status} />
      </Link>
    </li>
  );
}
