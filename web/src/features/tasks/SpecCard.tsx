import { KeyRound } from "lucide-react";
import type { ReactNode } from "react";
import { Card, CardBody, CardHeader, CopyCliCommand, DescriptionList } from "@/components";
import { useLanguage } from "@/i18n";
import { formatDuration } from "@/lib/format";
import { buildRunCommand } from "./commands";
import { formatPairs, formatPort } from "./form";
import { useT } from "./locales";
import { Limits } from "./TaskParts";
import { formatCommand, getRepeatableSpec, type Task } from "./tasks";

/** Show how a task was submitted, without the fields that it does not use. */
export function SpecCard({ task }: { task: Task }) {
  const t = useT();
  const language = useLanguage();
  const spec = getRepeatableSpec(task);
  const { placement, vm } = spec;
  const showLimit = (seconds: number | null) =>
    seconds !== null && (seconds ? formatDuration(seconds, language) : t("unlimited"));
  const secrets = Object.entries(spec.secrets).map(([name, secret]) => (
    <span key={name} className="block">
      {name}=<KeyRound aria-hidden className="mx-1 inline size-3 text-muted" />
      {secret}
    </span>
  ));
  const items = [
    { label: t("fields.type"), value: t(`types.${spec.type}`) },
    { label: t("fields.image"), value: showCode(spec.image) },
    { label: t("fields.entrypoint"), value: spec.entrypoint && showCode(formatCommand(spec.entrypoint) || "''") },
    { label: t("fields.command"), value: showCode(formatCommand(spec.command)) },
    { label: t("fields.workingDir"), value: showCode(spec.working_dir) },
    { label: t("fields.user"), value: showCode(spec.user) },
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
    { label: t("spec.timeout"), value: showLimit(spec.timeout_s) },
    { label: t("spec.bootTimeout"), value: showLimit(vm.boot_timeout_s) },
    { label: t("fields.retries"), value: String(spec.retries) },
    { label: t("fields.priority"), value: String(spec.priority) },
    { label: t("spec.array"), value: spec.count > 1 && t("spec.index", { index: task.index, total: spec.count }) },
    { label: t("fields.providers"), value: placement.providers.join(", ") },
    { label: t("fields.regions"), value: placement.regions.join(", ") },
    { label: t("fields.labels"), value: showCode(formatPairs(placement.labels).join("\n")) },
    { label: t("fields.cleanup"), value: spec.cleanup === false && t("cleanup.false") },
  ];
  return (
    <Card role="region" aria-label={t("spec.title")}>
      <CardHeader title={t("spec.title")} actions={<CopyCliCommand args={buildRunCommand(spec)} className="-mr-2" />} />
      <CardBody>
        <DescriptionList items={items.filter(({ value }) => value)} className="items-baseline" />
      </CardBody>
    </Card>
  );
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
