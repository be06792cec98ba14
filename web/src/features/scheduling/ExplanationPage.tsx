import { useQuery } from "@tanstack/react-query";
import { Split } from "lucide-react";
import { Link, useParams } from "react-router";
import type { Schemas } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  InlineCode,
  LoadingState,
  Page,
  PageHeader,
  QueryState,
  RelativeTime,
} from "@/components";
import { BackLink, Limits } from "@/features/tasks/TaskParts";
import { getWorkloadPath } from "@/features/tasks/tasks";
import { DecisionDetails, RejectionTable } from "./DecisionDetails";
import { useT } from "./locales";
import { explanationQuery } from "./queries";

/** Show why a task, claim or allocation waits, and the decision for each of its attempts. */
export default function ExplanationPage() {
  const t = useT();
  const { id = "" } = useParams();
  const query = useQuery(explanationQuery(id));
  const { data } = query;
  const actions = data && (
    <>
      <CopyCliCommand args={["tasks", "why", id]} />
      <Button asChild>
        <Link to={getWorkloadPath(data.kind, id)}>{t(`open.${data.kind}`)}</Link>
      </Button>
    </>
  );
  return (
    <Page>
      <BackLink to="/scheduling" label={t("title")} />
      <PageHeader title={t("explanation.title", { name: data?.name || id })} actions={actions} />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {({ waiting, placements }) => (
          <>
            {waiting && <WaitDetails waiting={waiting} />}
            {placements.map((record) => (
              <Card key={record.attempt}>
                <CardHeader
                  title={t("explanation.placed", { provider: record.provider_ids.join(", ") })}
                  description={
                    <>
                      {t("decision.attempt", { number: record.attempt })} · <RelativeTime time={record.decided_at} />
                    </>
                  }
                />
                <DecisionDetails record={record} />
              </Card>
            ))}
            {!waiting && !placements.length && (
              <Card>
                <EmptyState icon={Split} title={t("explanation.none")} />
              </Card>
            )}
          </>
        )}
      </QueryState>
    </Page>
  );
}

function WaitDetails({ waiting }: { waiting: Schemas["WaitExplanation"] }) {
  const t = useT();
  const { reason, position, queue_length, ahead, rejections, remedies } = waiting;
  return (
    <>
      <Card role="region" aria-label={t("explanation.waits")}>
        <CardHeader
          title={t("explanation.waits")}
          description={position !== null && t("explanation.position", { position, total: queue_length })}
        />
        <div className="divide-y">
          <div className="flex flex-col gap-3 p-4 wrap-anywhere">
            <p>
              <InlineCode text={reason} />
            </p>
            {remedies.length > 0 && (
              <Alert title={t("explanation.remedies")}>
                {remedies.map((remedy, index) => (
                  <p key={index}>
                    <InlineCode text={remedy} />
                  </p>
                ))}
              </Alert>
            )}
          </div>
          {rejections.length > 0 && <RejectionTable rejections={rejections} />}
        </div>
      </Card>
      {ahead.length > 0 && (
        <Card role="region" aria-label={t("explanation.ahead")}>
          <CardHeader title={t("explanation.ahead")} />
          <ol className="divide-y">
            {ahead.map(({ id, kind, name, priority, resources }) => (
              <li key={id} className="flex flex-wrap items-center gap-x-2 px-4 py-2.5">
                <Badge>{t(`kinds.${kind}`)}</Badge>
                <Link to={getWorkloadPath(kind, id)} className="mr-auto font-medium hover:underline">
                  {name || id}
                </Link>
                <span className="text-xs text-muted">
                  {t("explanation.priority", { priority })} · <Limits resources={resources} />
                </span>
              </li>
            ))}
          </ol>
        </Card>
      )}
    </>
  );
}
