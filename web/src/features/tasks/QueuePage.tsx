import { useQuery } from "@tanstack/react-query";
import { CircleCheck, Gauge, Hourglass, Workflow } from "lucide-react";
import { useState } from "react";
import {
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  InlineCode,
  LoadingState,
  Meter,
  Page,
  QueryState,
  RelativeTime,
  StatGrid,
  StatTile,
  Table,
  Td,
  Th,
} from "@/components";
import { formatNumber } from "@/lib/format";
import { useT } from "./locales";
import { pageQuery, queueQuery } from "./queries";
import { type PendingAction, TaskActionDialog, TaskMenu } from "./TaskActions";
import { Limits, TaskSummary } from "./TaskParts";
import { TasksHeader } from "./TasksHeader";
import { TaskTable } from "./TaskTable";
import { isBuilding, type Task } from "./tasks";

const ROWS = 50;

/** Show the waiting tasks in the order in which they are served, why each waits, and the tasks that hold the slots. */
export default function QueuePage() {
  const t = useT();
  const query = useQuery(queueQuery);
  const running = useQuery(pageQuery("active", ROWS)).data?.tasks ?? [];
  const [pending, setPending] = useState<PendingAction>();
  return (
    <Page>
      <TasksHeader />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {({ tasks, active, max_concurrent }) => {
          const queued = tasks.filter(({ state }) => state === "queued").length;
          const slots = (
            <>
              {active}
              <span className="text-base font-normal text-muted"> / {max_concurrent}</span>
            </>
          );
          return (
            <>
              <StatGrid className="lg:grid-cols-3">
                <StatTile label={t("queue.slots")} value={slots} icon={Gauge} tone="info" className="max-lg:col-span-2">
                  <Meter
                    label={t("queue.slots")}
                    value={active}
                    max={max_concurrent}
                    tone="accent"
                    className="my-1.5"
                  />
                </StatTile>
                <StatTile
                  label={t("states.queued")}
                  value={formatNumber(queued)}
                  hint={t("queue.queuedHint")}
                  icon={Hourglass}
                  tone="warning"
                />
                <StatTile
                  label={t("states.blocked")}
                  value={formatNumber(tasks.length - queued)}
                  hint={t("queue.blockedHint")}
                  icon={Workflow}
                />
              </StatGrid>
              <Card>
                <CardHeader
                  title={t("queue.waiting")}
                  description={t("queue.order")}
                  actions={<CopyCliCommand compact args={["tasks", "queue"]} />}
                  className="flex-nowrap"
                />
                {tasks.length ? (
                  <QueueTable tasks={tasks} onAction={setPending} />
                ) : (
                  <EmptyState icon={CircleCheck} title={t("queue.empty")} description={t("queue.emptyHint")} />
                )}
              </Card>
            </>
          );
        }}
      </QueryState>
      {running.length > 0 && (
        <Card>
          <CardHeader title={t("queue.running")} />
          <TaskTable label={t("queue.running")} tasks={running} onAction={setPending} />
        </Card>
      )}
      {pending && <TaskActionDialog {...pending} onClose={() => setPending(undefined)} />}
    </Page>
  );
}

function QueueTable({ tasks, onAction }: { tasks: readonly Task[]; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const [limit, setLimit] = useState(ROWS);
  return (
    <>
      <Table label={t("queue.waiting")} className="table-fixed">
        <thead>
          <tr>
            <Th className="w-11 pr-0">
              <span aria-hidden>#</span>
              <span className="sr-only">{t("queue.position")}</span>
            </Th>
            <Th>{t("task")}</Th>
            <Th className="w-20 max-md:hidden">{t("fields.priority")}</Th>
            <Th className="w-44 max-xl:hidden">{t("limits")}</Th>
            <Th className="w-1/3 max-md:hidden">{t("queue.reason")}</Th>
            <Th className="w-32 max-md:hidden">{t("submitted")}</Th>
            <Th className="w-12">
              <span className="sr-only">{t("actions")}</span>
            </Th>
          </tr>
        </thead>
        <tbody>
          {tasks.slice(0, limit).map((task, index) => (
            <tr key={task.id} data-task={task.id} className="max-md:*:align-top">
              <Td className="pr-0 text-muted">{task.state === "queued" ? index + 1 : "—"}</Td>
              <Td>
                <TaskSummary task={task} />
                <div className="mt-1.5 text-xs wrap-anywhere md:hidden">
                  <p className="text-muted">
                    {t("fields.priority")} {task.spec.priority} · <Limits resources={task.spec.resources} />
                  </p>
                  <WaitReason task={task} />
                </div>
              </Td>
              <Td className="max-md:hidden">{task.spec.priority}</Td>
              <Td className="text-[13px] text-muted max-xl:hidden">
                <Limits resources={task.spec.resources} />
              </Td>
              <Td className="text-[13px] wrap-anywhere max-md:hidden">
                <WaitReason task={task} />
              </Td>
              <Td className="text-muted max-md:hidden">
                <RelativeTime time={task.created_at} />
              </Td>
              <Td className="pl-0 text-right">
                <TaskMenu task={task} onAction={onAction} />
              </Td>
            </tr>
          ))}
        </tbody>
      </Table>
      {tasks.length > limit && (
        <div className="flex justify-center border-t px-4 py-2">
          <Button size="sm" onClick={() => setLimit(limit + 4 * ROWS)}>
            {t("showMore", { count: tasks.length - limit })}
          </Button>
        </div>
      )}
    </>
  );
}

function WaitReason({ task }: { task: Task }) {
  const t = useT();
  if (isBuilding(task)) return t("building");
  if (task.state === "blocked") return t("blockedBy", { count: task.dependencies.length });
  return <InlineCode text={task.message || t("queue.unexamined")} />;
}
