import { ChevronRight } from "lucide-react";
import type { Schemas } from "@/api/client";
import { Badge, Card, CardHeader, InlineCode, Meter, StatusDot, type Tone } from "@/components";
import { parseAnsi } from "@/components/logs";
import { useT } from "./locales";
import { en } from "./locales/en";
import type { Plan, Progress } from "./queries";

type Assignment = Schemas["ProviderAssignment"];
type Row = Schemas["ComponentProgress"];

const TONES: Partial<Record<Row["phase"], Tone>> = {
  building: "info",
  pulling: "info",
  starting: "info",
  removing: "info",
  healthy: "success",
  completed: "success",
  failed: "danger",
  "rolled-back": "warning",
};

/** Show each component's outcome, failures first, and why it was placed on its provider. */
export function ComponentsCard({ progress, plan }: { progress: Progress; plan: Plan | undefined }) {
  const t = useT();
  const assignments = new Map(plan?.placement.assignments.map((each) => [each.component, each]));
  const rows = progress.components.toSorted((a, b) => Number(b.phase === "failed") - Number(a.phase === "failed"));
  if (!rows.length) return null;
  return (
    <Card role="region" aria-label={t("placement.title")}>
      <CardHeader title={t("placement.title")} />
      <div className="divide-y">
        {rows.map((row) => {
          const assignment = assignments.get(row.component);
          const summary = <Summary row={row} assignment={assignment} running={progress.status === "running"} />;
          return assignment ? (
            <details key={row.component} className="group">
              <summary className="flex list-none items-center gap-2 px-4 py-2.5 -outline-offset-2 hover:bg-subtle/50">
                <ChevronRight className="size-4 shrink-0 text-muted group-open:rotate-90" />
                {summary}
              </summary>
              <Candidates assignment={assignment} />
            </details>
          ) : (
            <div key={row.component} className="flex py-2.5 pr-4 pl-10">
              {summary}
            </div>
          );
        })}
      </div>
    </Card>
  );
}

function Summary({ row, assignment, running }: { row: Row; assignment: Assignment | undefined; running: boolean }) {
  const t = useT();
  const tone = (running || TONES[row.phase] !== "info" ? TONES[row.phase] : undefined) ?? "neutral";
  const interrupted = !running && (row.phase === "waiting" || TONES[row.phase] === "info");
  const stopped = row.phase === "failed" || row.phase === "cancelled";
  const providers = assignment ? listProviders(assignment) : [row.provider_id];
  return (
    <span className="grid min-w-0 flex-1 grid-cols-[minmax(0,1fr)_auto] items-center gap-x-4 gap-y-1 text-[13px] md:grid-cols-[9rem_7rem_10rem_minmax(0,1fr)]">
      <span className="truncate font-medium">{row.component}</span>
      <Badge tone={tone}>
        <StatusDot tone={tone} pulse={tone === "info"} />
        {interrupted ? t("placement.unfinished") : t(`phases.${row.phase}`)}
      </Badge>
      <span className="truncate max-md:col-span-2" title={providers.join(", ")}>
        {providers.join(", ")}
      </span>
      <span className="text-muted max-md:col-span-2">
        {row.output ? (
          <span className="block truncate font-mono text-xs">{parseAnsi(row.output).text}</span>
        ) : (
          <InlineCode text={(!stopped && assignment?.reason) || row.detail} />
        )}
      </span>
    </span>
  );
}

function Candidates({ assignment }: { assignment: Assignment }) {
  const t = useT();
  const scores = assignment.scores.toSorted((a, b) => b.total - a.total);
  const chosen = listProviders(assignment);
  const nameScorer = (name: string) =>
    Object.hasOwn(en.scorers, name) ? t(`scorers.${name as keyof typeof en.scorers}`) : name;
  const item = "grid items-center gap-x-4 gap-y-1 md:grid-cols-[9rem_7rem_10rem_minmax(0,1fr)]";
  return (
    <ul className="flex flex-col gap-2.5 border-t bg-canvas py-3 pr-4 pl-10 text-[13px] group-last:rounded-b-lg">
      {scores.map(({ provider_id, total, parts }) => (
        <li key={provider_id} className={item}>
          <span className="wrap-anywhere">{provider_id}</span>
          <Badge tone={chosen.includes(provider_id) ? "accent" : "neutral"}>
            {t(chosen.includes(provider_id) ? "placement.chosen" : "placement.eligible")}
          </Badge>
          <span className="flex items-center gap-2 tabular-nums">
            <Meter label={t("placement.score")} value={total} max={scores[0]?.total} tone="accent" className="w-24" />
            {total.toFixed(2)}
          </span>
          <span className="text-xs text-muted">
            {Object.entries(parts)
              .map(([name, value]) => `${nameScorer(name)} ${value.toFixed(2)}`)
              .join(" + ")}
          </span>
        </li>
      ))}
      {assignment.rejections.map(({ provider_id, filter, reason }) => (
        <li key={provider_id} className={item}>
          <span className="wrap-anywhere">{provider_id}</span>
          <Badge tone="warning">{t("placement.rejected")}</Badge>
          <code className="text-xs">{filter}</code>
          <span className="text-xs text-muted">
            <InlineCode text={reason} />
          </span>
        </li>
      ))}
      {!scores.length && !assignment.rejections.length && <li className="text-muted">{t("placement.noChoice")}</li>}
    </ul>
  );
}

function listProviders(assignment: Assignment): string[] {
  return [...new Set([assignment.provider_id, ...assignment.replica_providers])];
}
