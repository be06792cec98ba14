import type { Schemas } from "@/api/client";
import { formatNumber } from "@/lib/format";
import { Badge, type Tone } from "../Badge";
import { Card, CardHeader } from "../Card";
import { InlineCode } from "../InlineCode";
import { Alert } from "../Problem";
import { Table, Td, Th } from "../Table";
import { useT } from "./locales";

type Plan = Schemas["Plan"];

const WARNING_PREFIX = "warning: ";
const OPERATION_TONES: Partial<Record<Schemas["Operation"]["kind"], Tone>> = {
  build: "info",
  pull: "info",
  deploy: "success",
  remove: "danger",
  release: "danger",
};
const SETTING_TONES: Partial<Record<Schemas["SettingChange"]["action"], Tone>> = {
  create: "success",
  update: "info",
  remove: "danger",
};

/** Show a plan for review: its warnings and notes, where each component runs and why, and its operations. */
export function PlanReview({ plan }: { plan: Plan }) {
  const t = useT();
  const isUpToDate = plan.operations.length === 0 && plan.settings.every(({ action }) => action === "keep");
  return (
    <div className="flex min-w-0 flex-col gap-4">
      {isUpToDate && <Alert tone="success" title={t("upToDate")} />}
      {plan.irreversible_effects.length > 0 && (
        <Alert tone="warning" title={t("irreversible")}>
          {plan.irreversible_effects.map(({ description }, index) => (
            <p key={index}>{description}</p>
          ))}
        </Alert>
      )}
      <Findings warnings={plan.warnings} notes={plan.notes} />
      {plan.settings.length > 0 && (
        <Card>
          <CardHeader title={t("settings")} />
          <SettingTable settings={plan.settings} />
        </Card>
      )}
      {plan.placement.assignments.length > 0 && (
        <Card>
          <CardHeader title={t("placement")} />
          <PlacementTable placement={plan.placement} />
        </Card>
      )}
      {plan.operations.length > 0 && (
        <Card>
          <CardHeader
            title={t("operations")}
            description={
              plan.kept.length > 0 &&
              t("kept", { count: plan.kept.length, names: [...new Set(plan.kept.map((k) => k.component))].join(", ") })
            }
          />
          <OperationTable operations={plan.operations} />
        </Card>
      )}
    </div>
  );
}

interface FindingsProps {
  warnings: readonly Schemas["AnalysisWarning"][];
  notes?: readonly string[];
}

/** Show the warnings of an analysis and the notes of a plan, grouped by severity. */
export function Findings({ warnings, notes = [] }: FindingsProps) {
  const findings = [
    ...notes.map((note) => ({
      severity: note.startsWith(WARNING_PREFIX) ? "warning" : "info",
      message: note.startsWith(WARNING_PREFIX) ? note.slice(WARNING_PREFIX.length) : note,
      file: null,
      line: null,
    })),
    ...warnings,
  ];
  return (["warning", "info"] as const).map((tone) => {
    const shown = findings.filter(({ severity }) => severity === tone);
    return (
      shown.length > 0 && (
        <Alert key={tone} tone={tone}>
          {shown.map(({ message, file, line }, index) => (
            <p key={index}>
              <InlineCode text={message} />
              {file && <span className="ml-2 font-mono text-xs text-muted">{line ? `${file}:${line}` : file}</span>}
            </p>
          ))}
        </Alert>
      )
    );
  });
}

/** Show where each component runs, why, and why other providers were not chosen. */
export function PlacementTable({ placement }: { placement: Plan["placement"] }) {
  const t = useT();
  return (
    <Table stacked label={t("placement")}>
      <thead>
        <tr>
          <Th>{t("component")}</Th>
          <Th>{t("provider")}</Th>
          <Th>{t("reason")}</Th>
        </tr>
      </thead>
      <tbody>
        {placement.assignments.map(({ component, provider_id, replica_providers, reason, scores, rejections }) => (
          <tr key={component} className="*:align-baseline">
            <Td className="h-auto whitespace-nowrap font-medium">{component}</Td>
            <Td className="h-auto">
              {[...new Set([provider_id, ...replica_providers])].map((id) => (
                <div key={id} className="flex items-center gap-2 whitespace-nowrap">
                  {id}
                  {placement.borrowed.includes(id) && <Badge>{t("borrowed")}</Badge>}
                </div>
              ))}
            </Td>
            <Td className="h-auto w-full min-w-56 space-y-1 text-[13px] text-muted">
              <p>
                <InlineCode text={reason} />
              </p>
              {scores.length > 1 &&
                scores.map((score) => (
                  <p key={score.provider_id}>
                    <Badge className="mr-2">{t("score", { score: formatNumber(score.total, 2) })}</Badge>
                    <span className="mr-2 text-fg">{score.provider_id}</span>
                    {Object.entries(score.parts)
                      .map(([name, value]) => `${name} ${formatNumber(value, 2)}`)
                      .join(" · ")}
                  </p>
                ))}
              {rejections.map((rejection, index) => (
                <p key={index}>
                  <Badge tone="warning" className="mr-2">
                    {t("rejected")}
                  </Badge>
                  <span className="mr-2 text-fg">{rejection.provider_id}</span>
                  <InlineCode text={rejection.reason} />
                </p>
              ))}
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function SettingTable({ settings }: { settings: Plan["settings"] }) {
  const t = useT();
  return (
    <Table stacked label={t("settings")}>
      <thead>
        <tr>
          <Th>{t("operation")}</Th>
          <Th>{t("setting")}</Th>
          <Th>{t("details")}</Th>
        </tr>
      </thead>
      <tbody>
        {settings.map(({ key, action, location, summary, reason }, index) => (
          <tr key={index} className="*:h-auto *:align-baseline">
            <Td>
              <Badge tone={SETTING_TONES[action]}>{t(`action.${action}`)}</Badge>
            </Td>
            <Td>
              <p className="font-medium">{key}</p>
              <p className="font-mono text-xs text-muted">{location}</p>
            </Td>
            <Td className="min-w-48 space-y-1 text-[13px] text-muted">
              <p className="font-mono text-xs">{summary}</p>
              <InlineCode text={reason} />
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

function OperationTable({ operations }: { operations: Plan["operations"] }) {
  const t = useT();
  return (
    <Table stacked label={t("operations")}>
      <thead>
        <tr>
          <Th>{t("operation")}</Th>
          <Th>{t("component")}</Th>
          <Th>{t("target")}</Th>
          <Th>{t("reason")}</Th>
        </tr>
      </thead>
      <tbody>
        {operations.map((operation) => {
          const target = operation.instance || operation.build?.image || operation.image || operation.provider_id;
          return (
            <tr key={operation.id} className="*:h-9">
              <Td>
                <Badge tone={OPERATION_TONES[operation.kind]}>{t(`kind.${operation.kind}`)}</Badge>
              </Td>
              <Td className="whitespace-nowrap font-medium">{operation.component}</Td>
              <Td title={target} className="max-w-64 truncate font-mono text-xs text-muted">
                {target}
              </Td>
              <Td className="min-w-48 text-[13px] text-muted">{operation.reason}</Td>
            </tr>
          );
        })}
      </tbody>
    </Table>
  );
}
