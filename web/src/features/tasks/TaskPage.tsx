import { useQuery } from "@tanstack/react-query";
import { RotateCw, Square, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link, Navigate, useNavigate, useParams } from "react-router";
import { Can, ProjectScope } from "@/access";
import { toProblem } from "@/api/errors";
import {
  Alert,
  Button,
  InlineCode,
  LoadingState,
  Page,
  PageHeader,
  Problem,
  ProjectBadge,
  QueryState,
  RelativeTime,
  TemporalLink,
} from "@/components";
import { useT } from "./locales";
import { OutputsCard } from "./OutputsCard";
import { taskQuery } from "./queries";
import { TaskSpecCard } from "./SpecCard";
import { type PendingAction, TaskActionDialog } from "./TaskActions";
import { AttemptsCard, DependenciesCard, PortsCard } from "./TaskCards";
import { TaskLog } from "./TaskLog";
import { BackLink, CopyableId, Facts, RunTime, TaskBadge, WhyButton } from "./TaskParts";
import { getTaskName, getWorkloadPath, isBuilding, type Task } from "./tasks";

/** Show a task: its state, output, attempts, dependencies and specification. */
export default function TaskPage() {
  const { id = "" } = useParams();
  const navigate = useNavigate();
  const query = useQuery(taskQuery(id));
  const [pending, setPending] = useState<PendingAction>();
  const task = query.error && toProblem(query.error).status === 404 ? undefined : query.data;
  if (task && task.kind !== "task") return <Navigate replace to={getWorkloadPath(task.kind, id)} />;
  return (
    <Page key={id}>
      <BackLink />
      {task ? <TaskHeader task={task} onAction={setPending} /> : <PageHeader title={id} />}
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(loaded) => (
          <ProjectScope project={loaded.project}>
            <TaskDetails task={loaded} />
          </ProjectScope>
        )}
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
  const isWaiting = task.state === "queued" || task.state === "blocked";
  const facts = [
    { label: "ID", value: <CopyableId id={task.id} /> },
    { label: t("exitCode"), value: task.exit_code !== null && String(task.exit_code) },
    { label: t("provider"), value: attempt?.provider_id },
    { label: t("runTime"), value: attempt?.started_at && <RunTime attempt={attempt} /> },
    { label: t("submitted"), value: <RelativeTime time={task.created_at} /> },
    { label: t("actor"), value: task.actor },
  ];
  return (
    <PageHeader
      title={getTaskName(task)}
      badge={
        <>
          <TaskBadge task={task} />
          <ProjectBadge project={task.project} />
        </>
      }
      description={<Facts items={facts} />}
      actions={
        <>
          {(isWaiting || attempt) && <WhyButton id={task.id} isWaiting={isWaiting} />}
          {!task.job && (
            <Can action="task.run" project={task.project}>
              <Button asChild>
                <Link to={`/tasks/new?from=${task.id}`}>
                  <RotateCw />
                  {t("runAgain")}
                </Link>
              </Button>
            </Can>
          )}
          <Can action="task.manage" project={task.project}>
            <Button
              disabled={action === "stop" && task.is_stop_requested}
              onClick={() => onAction({ action, tasks: [task] })}
            >
              {action === "stop" ? <Square /> : <Trash2 />}
              {t(`${action}.label`)}
            </Button>
          </Can>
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
      {(task.attempts.length > 0 || task.build || !task.finished_at) && (
        <Can action={task.job && !task.job.name ? "app.exec" : "logs.read"}>
          <TaskLog task={task} kind={task.spec.type === "vm" ? "vm" : "task"} />
        </Can>
      )}
      <div className="grid items-start gap-4 xl:grid-cols-2">
        <div className="flex min-w-0 flex-col gap-4">
          {task.spec.outputs && <OutputsCard task={task} />}
          <AttemptsCard task={task} badge={<TaskBadge task={task} />} />
          {task.dependencies.length > 0 && <DependenciesCard ids={task.dependencies} />}
        </div>
        <TaskSpecCard task={task} />
      </div>
    </>
  );
}

function Notice({ task }: { task: Task }) {
  const t = useT();
  if (task.state === "stopped") return null;
  if (task.error) return <Problem error={task.error} />;
  if (isBuilding(task)) return <Alert title={t("building")} />;
  if (task.state === "blocked") return <Alert title={t("blockedBy", { count: task.dependencies.length })} />;
  if (!task.message) return null;
  const link = task.state === "queued" && (
    <Link to="/tasks/queue" className="link">
      {t("showQueue")}
    </Link>
  );
  return <Alert title={<InlineCode text={task.message} />} action={link} />;
}
