import { useMutation, useQuery } from "@tanstack/react-query";
import { CircleCheck, FlaskConical } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardBody,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  Field,
  InlineCode,
  Page,
  Problem,
  ProjectField,
  Select,
  Table,
  Td,
  Th,
  type Tone,
} from "@/components";
import { option, repeat } from "@/features/tasks/commands";
import { formatGrants } from "@/features/tasks/TaskParts";
import { getWorkloadPath } from "@/features/tasks/tasks";
import { useT } from "./locales";
import { NodeChoice, ProviderChoice } from "./MemberChoice";
import { type PolicyName, schedulerQuery } from "./queries";
import { SchedulingHeader } from "./SchedulingHeader";

type Workload = Schemas["SimulatedWorkload"];

interface Scenario {
  nodes: string[];
  providers: string[];
  policy?: PolicyName;
}

const TONES: Record<Workload["outcome"], Tone> = {
  moves: "info",
  starts: "success",
  waits: "warning",
  lost: "danger",
  refused: "danger",
};

/** Show what the scheduler would do after the loss of nodes or providers. */
export default function SimulationPage() {
  const t = useT();
  const policies = useQuery(schedulerQuery).data?.policies ?? [];
  const [scenario, setScenario] = useState<Scenario>({ nodes: [], providers: [] });
  const body = { lose: [...scenario.nodes, ...scenario.providers], policy: scenario.policy };
  const run = useMutation({ mutationFn: () => unwrap(api.POST("/api/v1/simulations", { body })) });
  function change(changes: Partial<Scenario>) {
    setScenario({ ...scenario, ...changes });
    // The result belongs to the previous scenario.
    run.reset();
  }
  return (
    <Page>
      <SchedulingHeader />
      <Card>
        <CardHeader title={t("simulation.title")} description={t("simulation.hint")} />
        <form
          onSubmit={(event) => {
            event.preventDefault();
            run.mutate();
          }}
        >
          <CardBody className="grid gap-4 lg:grid-cols-[2fr_2fr_1fr]">
            <Can action="network.read">
              <NodeChoice
                label={t("simulation.nodes")}
                selected={scenario.nodes}
                onChange={(nodes) => change({ nodes })}
              />
            </Can>
            <ProviderChoice
              label={t("simulation.providers")}
              selected={scenario.providers}
              onChange={(providers) => change({ providers })}
            />
            <Field label={t("decision.policy")}>
              <Select
                value={scenario.policy ?? ""}
                onChange={(event) => change({ policy: policies.find(({ name }) => name === event.target.value)?.name })}
              >
                <option value="">{t("simulation.unchanged")}</option>
                {policies.map(({ name }) => (
                  <option key={name}>{name}</option>
                ))}
              </Select>
            </Field>
            <ProjectField action="placement.simulate" />
          </CardBody>
          <div className="flex flex-wrap items-center justify-between gap-2 border-t px-4 py-3">
            <CopyCliCommand
              args={["providers", "simulate", ...repeat("--lose", body.lose), ...option("--policy", body.policy)]}
              className="-ml-2"
            />
            <Button type="submit" variant="primary" loading={run.isPending}>
              <FlaskConical />
              {t("simulation.run")}
            </Button>
          </div>
        </form>
      </Card>
      {run.error && <Problem error={run.error} />}
      <div aria-live="polite">{run.data && <ResultCard result={run.data} />}</div>
    </Page>
  );
}

function ResultCard({ result }: { result: Schemas["SimulationResult"] }) {
  const t = useT();
  const { workloads, lost_providers, lost_volumes, notes } = result;
  const summary = [
    t("simulation.policy", { name: result.policy }),
    lost_providers.length > 0 && t("simulation.lost", { names: lost_providers.join(", ") }),
  ];
  return (
    <Card role="region" aria-label={t("result")}>
      <CardHeader title={t("result")} description={summary.filter(Boolean).join(" · ")} />
      {workloads.length ? (
        <Table stacked label={t("simulation.workloads")}>
          <thead>
            <tr>
              <Th>{t("simulation.workload")}</Th>
              <Th>{t("result")}</Th>
              <Th>{t("simulation.move")}</Th>
              <Th>{t("reason")}</Th>
            </tr>
          </thead>
          <tbody>
            {workloads.map((workload, index) => (
              <WorkloadRow key={index} workload={workload} />
            ))}
          </tbody>
        </Table>
      ) : (
        <EmptyState icon={CircleCheck} title={t("simulation.empty")} />
      )}
      <div className="flex flex-col gap-3 border-t p-4 empty:hidden">
        {lost_volumes.length > 0 && (
          <Alert tone="warning" title={t("simulation.volumes")}>
            {lost_volumes.map(({ app, key, provider_id }) => (
              <p key={[app, key, provider_id].join()}>{[app, key, provider_id].join(" · ")}</p>
            ))}
          </Alert>
        )}
        {notes.length > 0 && (
          <Alert>
            {notes.map((note) => (
              <p key={note}>
                <InlineCode text={note} />
              </p>
            ))}
          </Alert>
        )}
      </div>
    </Card>
  );
}

function WorkloadRow({ workload }: { workload: Workload }) {
  const t = useT();
  const { kind, id, name, replica, outcome, source, target, devices, preempted_by } = workload;
  return (
    <tr data-outcome={outcome}>
      <Td>
        <Badge className="mr-2">{t(`kinds.${kind}`)}</Badge>
        <Link to={getWorkloadPath(kind, id)} className="font-medium hover:underline">
          {kind === "application" ? `${id}/${name}` : name || id}
        </Link>
        {!!replica && <span className="ml-2 text-xs text-muted">{t("simulation.replica", { number: replica })}</span>}
      </Td>
      <Td>
        <Badge tone={TONES[outcome]}>{t(`outcomes.${outcome}`)}</Badge>
        {preempted_by && <p className="mt-1 text-xs text-muted">{t("simulation.preempted", { id: preempted_by })}</p>}
      </Td>
      <Td className="text-[13px]">
        {source} {target && `→ ${target}`}
        {devices.length > 0 && <p className="font-mono text-xs text-muted">{formatGrants(devices)}</p>}
      </Td>
      <Td className="w-2/5 text-[13px] text-muted wrap-anywhere max-sm:w-full">
        <InlineCode text={workload.reason} />
      </Td>
    </tr>
  );
}
