import { useQuery } from "@tanstack/react-query";
import { Rocket } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { useCan } from "@/access";
import {
  Alert,
  Badge,
  Button,
  Card,
  EmptyState,
  ExternalLink,
  Meter,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  RelativeTime,
  StatusBadge,
  Table,
  Td,
  Th,
} from "@/components";
import { getDeploymentPath } from "@/features/deployments/follow";
import { formatNumber } from "@/lib/format";
import { type Decision, DecisionDialog } from "./DecisionDialog";
import { useT } from "./locales";
import { type Rollout, rolloutsQuery } from "./queries";

const COLUMNS = ["revision", "traffic", "responses", "errors", "p95"] as const;
const VERDICT_TONES = { pass: "success", fail: "danger", inconclusive: "neutral" } as const;
const UNDECIDED: readonly Rollout["status"][] = ["progressing", "awaiting-approval", "switched"];

/** List the rollouts, with the comparison of the two revisions for those that are open. */
export default function RolloutsPage() {
  const t = useT();
  const query = useQuery(rolloutsQuery);
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} />
      <Card>
        <QueryState query={query}>
          {(rollouts) =>
            rollouts.length ? (
              <ul aria-label={t("title")} className="divide-y">
                {rollouts.map((rollout) => (
                  <RolloutItem key={rollout.id} rollout={rollout} />
                ))}
              </ul>
            ) : (
              <EmptyState icon={Rocket} title={t("empty")} description={t("emptyHint")} />
            )
          }
        </QueryState>
      </Card>
    </Page>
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
