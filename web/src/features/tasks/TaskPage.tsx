import { useQuery } from "@tanstack/react-query";
import { RotateCw, Square, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link, useNavigate, useParams } from "react-router";
import { toProblem } from "@/api/errors";
import {
  Alert,
  Button,
  CopyButton,
  InlineCode,
  LoadingState,
  Page,
  PageHeader,
  Problem,
  QueryState,
  RelativeTime,
  TemporalLink,
} from "@/components";
import { useT } from "./locales";
import { OutputsCard } from "./OutputsCard";
import { taskQuery } from "./queries";
import { SpecCard } from "./SpecCard";
import { type PendingAction, TaskActionDialog } from "./TaskActions";
import { AttemptsCard, DependenciesCard, PortsCard } from "./TaskCards";
import { TaskLog } from "./TaskLog";
import { BackLink, RunTime, TaskBadge } from "./TaskParts";
import { getTaskName, type Task } from "./tasks";

/** Show a task: its state, output, attempts, dependencies and specification. */
export default function TaskPage() {
  const { id = "" } = useParams();
  const navigate = useNavigate();
  const query = useQuery(taskQuery(id));
  const [pending, setPending] = useState<PendingAction>();
  const task = query.error && toProblem(query.error).status === 404 ? undefined : query.data;
  return (
    <Page key={id}>
      <BackLink />
      {task ? <TaskHeader task={task} onAction={setPending} /> : <PageHeader title={id} />}
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(loaded) => <TaskDetails task={loaded} />}
      </QueryState>
      {pending && (
        <TaskActionDialog
          {...pending}
          onClose={() => setPending(undefined)}
          onDone={() => pending.action === "delete" && navigate("/tasks", { replace: true })}
        />
      )}
    </Page>
  );
}

function TaskHeader({ task, onAction }: { task: Task; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const action = task.finished_at ? "delete" : "stop";
  const attempt = task.attempts.at(-1);
  const id = (
    <span className="inline-flex items-center">
      <code>{task.id}</code>
      <CopyButton text={task.id} label={t("copyId")} className="-my-1.5 -mr-2" />
    </span>
  );
  const facts = [
    { label: "ID", value: id },
    { label: t("exitCode"), value: task.exit_code !== null && String(task.exit_code) },
    { label: t("resource"), value: attempt?.provider_id },
    { label: t("runTime"), value: attempt?.started_at && <RunTime attempt={attempt} /> },
    { label: t("submitted"), value: <RelativeTime time={task.created_at} /> },
    { label: t("actor"), value: task.actor },
  ].filter(({ value }) => value);
  return (
    <PageHeader
      title={getTaskName(task)}
      badge={<TaskBadge task={task} />}
      description={
        <dl className="flex flex-wrap gap-x-4 gap-y-1 text-xs">
          {facts.map(({ label, value }) => (
            <div key={label} className="flex items-center gap-1.5">
              <dt>{label}</dt>
              <dd className="text-fg wrap-anywhere">{value}</dd>
            </div>
          ))}
        </dl>
      }
      actions={
        <>
          <Button asChild>
            <Link to={`/tasks/new?from=${task.id}`}>
              <RotateCw />
              {t("runAgain")}
            </Link>
          </Button>
          <Button
            disabled={action === "stop" && task.is_stop_requested}
            onClick={() => onAction({ action, tasks: [task] })}
          >
            {action === "stop" ? <Square /> : <Trash2 />}
            {t(`${action}.label`)}
          </Button>
          <TemporalLink run={{ workflow_id: `task.${task.id}` }} />
        </>
      }
    />
  );
}

function TaskDetails({ task }: { task: Task }) {
  return (
    <>
      <Notice task={task} />
      <PortsCard task={task} />
      {(task.attempts.length > 0 || !task.finished_at) && <TaskLog task={task} />}
      <div className="grid items-start gap-4 xl:grid-cols-2">
        <div className="flex min-w-0 flex-col gap-4">
          {task.spec.outputs && <OutputsCard task={task} />}
          <AttemptsCard task={task} />
          {task.dependencies.length > 0 && <DependenciesCard ids={task.dependencies} />}
        </div>
        <SpecCard task={task} />
      </div>
    </>
  );
}

function Notice({ task }: { task: Task }) {
  const t = useT();
  if (task.state === "stopped") return null;
  if (task.error) return <Problem error={task.error} />;
  if (task.state === "blocked") return <Alert title={t("blockedBy", { count: task.dependencies.length })} />;
  if (!task.message) return null;
  const link = task.state === "queued" && (
    <Link to="/tasks/queue" className="link">
      {t("showQueue")}
    </Link>
  );
  return <Alert title={<InlineCode text={task.message} />} action={link} />;
}
