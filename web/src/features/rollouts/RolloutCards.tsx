import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "react-router";
import { useCan } from "@/access";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  ErrorState,
  ExternalLink,
  Meter,
  ProjectBadge,
  RelativeTime,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { EditComponentsButton } from "@/features/app/EditComponentsButton";
import type { App } from "@/features/app/queries";
import { getDeploymentPath } from "@/features/deployments/follow";
import { formatNumber } from "@/lib/format";
import { type Decision, DecisionDialog } from "./DecisionDialog";
import { useT } from "./locales";
import { type Rollout, rolloutsQuery } from "./queries";

const COLUMNS = ["revision", "traffic", "responses", "errors", "p95"] as const;
const VERDICT_TONES = { pass: "success", fail: "danger", inconclusive: "neutral" } as const;
const UNDECIDED: readonly Rollout["status"][] = ["progressing", "awaiting-approval", "switched"];

/** Show an application's latest rollout, and the earlier ones on request. Without any, say how to start one. */
export function RolloutsCard({ app }: { app: App }) {
  const t = useT();
  const { data: rollouts = [], error, isSuccess, refetch } = useQuery(rolloutsQuery(app.name));
  const [showsAll, setShowsAll] = useState(false);
  const isEmpty = isSuccess && rollouts.length === 0;
  const showAll = rollouts.length > 1 && !showsAll && (
    <Button size="sm" onClick={() => setShowsAll(true)}>
      {t("showAll")}
    </Button>
  );
  return (
    <Card>
      <CardHeader
        title={t("title")}
        description={t(isEmpty ? "emptyHint" : "description")}
        actions={isEmpty ? <EditComponentsButton app={app} /> : showAll}
        className="last:border-b-0"
      />
      {rollouts.length > 0 ? (
        <RolloutList rollouts={showsAll ? rollouts : rollouts.slice(0, 1)} />
      ) : (
        error && <ErrorState error={error} onRetry={refetch} className="m-4" />
      )}
    </Card>
  );
}

/** Show the open rollouts of all applications, if there are any. */
export function OpenRolloutsCard() {
  const t = useT();
  const rollouts = useQuery(rolloutsQuery()).data?.filter((each) => each.is_open);
  if (!rollouts?.length) return null;
  return (
    <Card>
      <CardHeader title={t("title")} description={t("description")} />
      <RolloutList rollouts={rollouts} />
    </Card>
  );
}

function RolloutList({ rollouts }: { rollouts: readonly Rollout[] }) {
  const t = useT();
  return (
    <ul aria-label={t("title")} className="divide-y">
      {rollouts.map((rollout) => (
        <RolloutItem key={rollout.id} rollout={rollout} />
      ))}
    </ul>
  );
}

function RolloutItem({ rollout }: { rollout: Rollout }) {
  const can = useCan();
  const t = useT();
  const [decision, setDecision] = useState<Decision>();
  const { id, project, status, revision, stable_revision: stable } = rollout;
  const isUndecided = UNDECIDED.includes(status);
  const forward = status === "switched" ? "finish" : "promote";
  const facts = [
    t("revisions", { stable, revision }),
    status === "progressing" && t("step", { step: rollout.step, total: rollout.step_count }),
    status !== "progressing" && status !== "awaiting-approval" && rollout.reason,
  ];
  return (
    <li data-rollout={id} className="flex flex-col gap-2 px-4 py-3">
      <div className="flex min-h-7 flex-wrap items-center gap-x-3 gap-y-1">
        <Link to={getDeploymentPath(id)} className="font-medium hover:underline">
          {id}
        </Link>
        <ProjectBadge project={project} />
        <StatusBadge status={status} />
        <span className="mr-auto text-xs text-muted">
          <RelativeTime time={rollout.started_at} />
        </span>
        {isUndecided && can("app.deploy", project) && (
          <Button size="sm" onClick={() => setDecision(forward)}>
            {t(`${forward}.label`)}
          </Button>
        )}
        {isUndecided && can("app.operate", project) && (
          <Button size="sm" onClick={() => setDecision("abort")}>
            {t("abort.label")}
          </Button>
        )}
      </div>
      <p className="text-[13px] text-muted wrap-anywhere">{facts.filter(Boolean).join(" · ")}</p>
      {rollout.problem && (
        <Alert tone="warning" title={t("problem")}>
          {rollout.problem}
        </Alert>
      )}
      {rollout.is_open &&
        rollout.components.map((component) => (
          <Comparison key={component.name} rollout={rollout} component={component} />
        ))}
      {decision && <DecisionDialog rollout={rollout} decision={decision} onClose={() => setDecision(undefined)} />}
    </li>
  );
}

function Comparison({ rollout, component }: { rollout: Rollout; component: Rollout["components"][number] }) {
  const t = useT();
  const { name, weight, verdict, preview_url } = component;
  const rows = [
    { label: t("stable", { number: rollout.stable_revision }), traffic: 100 - weight, ...component.stable },
    { label: t("candidate", { number: rollout.revision }), traffic: weight, ...component.candidate },
  ];
  return (
    <div className="flex flex-col gap-2 pt-1">
      <div className="flex flex-wrap items-center gap-x-3 gap-y-1 text-[13px]">
        <span className="font-medium">{name}</span>
        <Badge>{t(`strategies.${component.settings.strategy ?? "rolling"}`)}</Badge>
        <Badge tone={VERDICT_TONES[verdict]}>{t(`verdicts.${verdict}`)}</Badge>
        <span className="mr-auto text-muted wrap-anywhere">{component.detail}</span>
        {preview_url && <ExternalLink href={preview_url}>{t("preview")}</ExternalLink>}
      </div>
      <Meter tone="accent" label={t("share", { name })} value={weight} max={100} />
      <Table label={t("comparison", { name })}>
        <thead>
          <tr>
            {COLUMNS.map((column) => (
              <Th key={column}>{t(`columns.${column}`)}</Th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ label, traffic, requests, error_share, p95_ms }) => (
            <tr key={label}>
              <Td>{label}</Td>
              <Td>{traffic}%</Td>
              <Td>{formatNumber(requests, 0)}</Td>
              <Td>{formatNumber(100 * error_share)}%</Td>
              <Td>{p95_ms === null ? "–" : `${formatNumber(p95_ms, 0)} ms`}</Td>
            </tr>
          ))}
        </tbody>
      </Table>
    </div>
  );
}
