import { Box, ChevronLeft, CircleHelp, Monitor, Plus, SquareTerminal } from "lucide-react";
import type { ReactNode } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import type { Schemas } from "@/api/client";
import { Badge, Button, CopyButton, InlineCode, StatusDot, type Tone } from "@/components";
import { useNodeTime } from "@/features/deployments/time";
import { useLanguage } from "@/i18n";
import { cn } from "@/lib/cn";
import { formatBytes, formatCores, formatDuration, formatNumber } from "@/lib/format";
import { useT } from "./locales";
import { describeProgram, getReason, getTaskName, type Task, type TaskSpec, type TaskState } from "./tasks";

export const TYPE_ICONS = { container: Box, process: SquareTerminal, vm: Monitor };

const TONES: Record<TaskState | "stopping", Tone> = {
  blocked: "neutral",
  queued: "warning",
  starting: "info",
  running: "info",
  stopping: "info",
  succeeded: "success",
  failed: "danger",
  timed_out: "danger",
  lost: "danger",
  stopped: "neutral",
  skipped: "neutral",
};

/** Show the state of a task or the outcome of an attempt. */
export function StateBadge({ state }: { state: keyof typeof TONES }) {
  const t = useT();
  return (
    <Badge tone={TONES[state]} data-status={state}>
      <StatusDot tone={TONES[state]} pulse={TONES[state] === "info"} />
      {t(`states.${state}`)}
    </Badge>
  );
}

/** Show a task's state, or that it is stopping. */
export function TaskBadge({ task }: { task: Task }) {
  return <StateBadge state={task.is_stop_requested && !task.finished_at ? "stopping" : task.state} />;
}

/** Show a link to a task, with its type and what it runs. */
export function TaskSummary({ task }: { task: Task }) {
  const t = useT();
  const { type, name } = task.spec;
  const Icon = TYPE_ICONS[type];
  const program = describeProgram(task.spec).slice(0, 300);
  return (
    <div className="min-w-0">
      <div className="flex items-center gap-1.5">
        <Icon role="img" aria-label={t(`types.${type}`)} className="size-3.5 shrink-0 text-muted" />
        <Link
          to={`/tasks/${task.id}`}
          className={cn("truncate font-medium hover:underline", !name && "font-mono text-[13px]")}
        >
          {getTaskName(task)}
        </Link>
      </div>
      <p title={program} className="truncate font-mono text-xs text-muted">
        {program}
      </p>
    </div>
  );
}

/** Show why a task waits or did not succeed, in at most two lines. */
export function Reason({ task, className }: { task: Task; className?: string }) {
  const reason = task.state === "stopped" ? "" : getReason(task);
  if (!reason) return null;
  return (
    <p title={reason} className={cn("line-clamp-2 text-xs text-muted wrap-anywhere", className)}>
      <InlineCode text={reason} />
    </p>
  );
}

/** Show how long an attempt ran, or has run so far. */
export function RunTime({ attempt }: { attempt: Task["attempts"][number] | undefined }) {
  const language = useLanguage();
  const now = useNodeTime(!!attempt?.started_at && !attempt.finished_at);
  if (!attempt?.started_at) return <span className="text-muted">—</span>;
  const end = attempt.finished_at ? Date.parse(attempt.finished_at) : now;
  const seconds = (end - Date.parse(attempt.started_at)) / 1000;
  return <span className="whitespace-nowrap tabular-nums">{formatDuration(seconds, language)}</span>;
}

/** Show the capacity that a task reserves. */
export function Limits({ resources }: { resources: Schemas["Resources"] & Partial<TaskSpec["resources"]> }) {
  const t = useT();
  const { cpu_millis, memory_bytes, storage_bytes, gpu_millis, bandwidth_bps } = resources;
  const amounts = [
    formatCores(cpu_millis / 1000, useLanguage()),
    formatBytes(memory_bytes),
    storage_bytes > 0 && t("diskAmount", { amount: formatBytes(storage_bytes) }),
    gpu_millis > 0 && `${formatNumber(gpu_millis / 1000, 3)} GPU`,
    bandwidth_bps && `${formatNumber(bandwidth_bps / 1e6, 3)} Mbit/s`,
  ];
  return amounts.filter(Boolean).join(" · ");
}

/** Show a link to the form for a new task. */
export function NewTaskButton({ variant }: { variant?: "primary" }) {
  const t = useT();
  return (
    <Can action="task.run">
      <Button asChild variant={variant}>
        <Link to="/tasks/new">
          <Plus />
          {t("new")}
        </Link>
      </Button>
    </Can>
  );
}

/** Show a link to the explanation of where a task, claim or allocation was placed, or of why it waits. */
export function WhyButton({ id, isWaiting, size }: { id: string; isWaiting: boolean; size?: "sm" }) {
  const t = useT();
  return (
    <Button asChild size={size}>
      <Link to={`/scheduling/why/${id}`}>
        <CircleHelp />
        {t(isWaiting ? "whyWaiting" : "whyHere")}
      </Link>
    </Button>
  );
}

/** Format granted devices, each with its share unless it is whole: `gpu0, gpu1 (0.5)`. */
export function formatGrants(grants: readonly Schemas["DeviceGrant"][]): string {
  return grants
    .map(({ device_id, millis }) => (millis < 1000 ? `${device_id} (${millis / 1000})` : device_id))
    .join(", ");
}

/** Show the labeled values that are set in one line, such as below a page's title. */
export function Facts({ items }: { items: readonly { label: string; value: ReactNode }[] }) {
  return (
    <dl className="flex flex-wrap gap-x-4 gap-y-1 text-xs text-muted">
      {items
        .filter(({ value }) => value)
        .map(({ label, value }) => (
          <div key={label} className="flex items-center gap-1.5">
            <dt className="shrink-0">{label}</dt>
            <dd className="text-fg wrap-anywhere">{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** Show an ID with a button that copies it. */
export function CopyableId({ id }: { id: string }) {
  const t = useT();
  return (
    <span className="inline-flex items-center">
      <code>{id}</code>
      <CopyButton text={id} label={t("copyId")} className="-my-1.5 -mr-2" />
    </span>
  );
}

/** Show a link back to a list, by default that of the tasks, above a page's header. */
export function BackLink({ to = "/tasks", label }: { to?: string; label?: string }) {
  const t = useT();
  return (
    <Link to={to} className="-mb-3 -ml-1 inline-flex w-fit items-center gap-0.5 text-xs text-muted hover:text-fg">
      <ChevronLeft className="size-3.5" />
      {label ?? t("title")}
    </Link>
  );
}
