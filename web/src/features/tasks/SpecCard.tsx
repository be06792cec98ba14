import { KeyRound } from "lucide-react";
import type { ReactNode } from "react";
import { Link } from "react-router";
import { Card, CardBody, CardHeader, CopyCliCommand, DescriptionList } from "@/components";
import { useLanguage } from "@/i18n";
import type { CliArgument } from "@/lib/cli";
import { formatBytes, formatDuration } from "@/lib/format";
import { buildRunCommand } from "./commands";
import { formatPairs, formatPort, formatVolume } from "./form";
import { useT } from "./locales";
import { Limits } from "./TaskParts";
import { formatCommand, getRepeatableSpec, getWorkloadPath, type Task, type TaskSpec } from "./tasks";

interface SpecCardProps {
  spec: TaskSpec;
  /** Arguments of the `iarnet` command that submits it again. */
  cli: readonly CliArgument[];
  /** The fields that only this kind of workload has. They follow the limits. */
  extra: readonly { label: string; value: ReactNode }[];
}

/** Show how a task was submitted. */
export function TaskSpecCard({ task }: { task: Task }) {
  const t = useT();
  const language = useLanguage();
  const spec = getRepeatableSpec(task);
  const showLimit = (seconds: number | null) =>
    seconds !== null && (seconds ? formatDuration(seconds, language) : t("unlimited"));
  const extra = [
    { label: t("spec.timeout"), value: showLimit(spec.timeout_s) },
    { label: t("spec.bootTimeout"), value: showLimit(spec.vm.boot_timeout_s) },
    { label: t("fields.retries"), value: String(spec.retries) },
    { label: t("fields.failover"), value: !spec.failover && t("no") },
    { label: t("spec.array"), value: spec.count > 1 && t("spec.index", { index: task.index, total: spec.count }) },
    { label: t("fields.gang"), value: spec.gang && t("yes") },
    { label: t("fields.cleanup"), value: spec.cleanup === false && t("cleanup.false") },
  ];
  return <SpecCard spec={spec} cli={buildRunCommand(spec)} extra={extra} />;
}

/** Show the specification of a task or a claim, without the fields that it does not use. */
export function SpecCard({ spec, cli, extra }: SpecCardProps) {
  const t = useT();
  const { devices, vm, allocation } = spec;
  const constraints = useConstraintItems(spec.placement);
  const secrets = Object.entries(spec.secrets).map(([name, secret]) => (
    <span key={name} className="block">
      {name}=<KeyRound aria-hidden className="mx-1 inline size-3 text-muted" />
      {secret}
    </span>
  ));
  const items = [
    { label: t("fields.type"), value: t(`types.${spec.type}`) },
    { label: t("fields.image"), value: showCode(spec.image) },
    { label: t("fields.source"), value: showCode(spec.source?.url) },
    { label: t("fields.ref"), value: showCode(spec.source?.ref) },
    { label: t("fields.subdir"), value: showCode(spec.source?.subdir) },
    { label: t("fields.entrypoint"), value: spec.entrypoint && showCode(formatCommand(spec.entrypoint) || "''") },
    { label: t("fields.command"), value: showCode(formatCommand(spec.command)) },
    { label: t("fields.workingDir"), value: showCode(spec.working_dir) },
    { label: t("fields.user"), value: showCode(spec.user) },
    { label: t("fields.volumes"), value: showCode(spec.volumes.map(formatVolume).join("\n")) },
    { label: t("fields.models"), value: showCode(spec.models.join("\n")) },
    { label: t("fields.cloudInit"), value: showCode(vm.cloud_init) },
    { label: t("fields.ports"), value: showCode(spec.ports.map(formatPort).join(", ")) },
    { label: t("spec.variables"), value: showCode(formatPairs(spec.env).join("\n")) },
    { label: t("spec.secrets"), value: secrets.length > 0 && showCode(secrets) },
    {
      label: t("fields.inputs"),
      value: showCode(
        spec.inputs.map((each) => (each.task ? `${each.name || "."} ← ${each.task}` : each.name || ".")).join("\n"),
      ),
    },
    { label: t("limits"), value: <Limits resources={spec.resources} /> },
    { label: t("fields.gpuModels"), value: devices.gpu_models.join(", ") },
    { label: t("spec.gpuMemory"), value: devices.gpu_memory_bytes > 0 && formatBytes(devices.gpu_memory_bytes) },
    { label: t("fields.devices"), value: showCode(formatPairs(devices.counts).join(", ")) },
    ...extra,
    { label: t("fields.checkpointTarget"), value: spec.checkpoint_target },
    { label: t("fields.checkpointInterval"), value: spec.checkpoint_interval_s?.toString() },
    { label: t("fields.priority"), value: String(spec.priority) },
    { label: t("fields.preemptible"), value: !spec.preemptible && t("no") },
    {
      label: t("fields.allocation"),
      value: allocation && (
        <Link to={getWorkloadPath("allocation", allocation)} className="link">
          {allocation}
        </Link>
      ),
    },
    ...constraints,
  ];
  return (
    <Card role="region" aria-label={t("spec.title")}>
      <CardHeader title={t("spec.title")} actions={<CopyCliCommand args={cli} className="-mr-2" />} />
      <CardBody>
        <DescriptionList items={items.filter(({ value }) => value)} className="items-baseline" />
      </CardBody>
    </Card>
  );
}

/** Return the labeled values of the placement constraints that are set. */
export function useConstraintItems(placement: TaskSpec["placement"]) {
  const t = useT();
  const { spread, max_price } = placement;
  return [
    { label: t("fields.pool"), value: placement.pool },
    { label: t("fields.group"), value: placement.group },
    { label: t("fields.policy"), value: placement.policy },
    { label: t("fields.maxPrice"), value: max_price !== null && String(max_price) },
    { label: t("fields.providers"), value: placement.providers.join(", ") },
    { label: t("fields.regions"), value: placement.regions.join(", ") },
    { label: t("fields.labels"), value: showCode(formatPairs(placement.labels).join("\n")) },
    { label: t("fields.spread"), value: spread && t(`domains.${spread === true ? "node" : spread}`) },
    { label: t("fields.affinity"), value: placement.affinity.join(", ") },
    { label: t("fields.antiAffinity"), value: placement.anti_affinity.join(", ") },
    { label: t("fields.data"), value: placement.data.join(", ") },
  ].filter(({ value }) => value);
}

function showCode(content: ReactNode): ReactNode {
  return (
    content && (
      <pre
        tabIndex={typeof content === "string" && /\n|.{200}/.test(content) ? 0 : undefined}
        className="max-h-48 overflow-y-auto whitespace-pre-wrap text-[13px]"
      >
        {content}
      </pre>
    )
  );
}
