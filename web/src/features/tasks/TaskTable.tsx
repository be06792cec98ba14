import { Can, useCan } from "@/access";
import { Checkbox, ProjectBadge, RelativeTime, Table, Td, Th } from "@/components";
import { useT } from "./locales";
import { type PendingAction, TaskMenu } from "./TaskActions";
import { Reason, RunTime, TaskBadge, TaskSummary } from "./TaskParts";
import { getTaskName, type Task } from "./tasks";

interface TaskTableProps {
  label: string;
  tasks: readonly Task[];
  /** Adds a checkbox to each row. */
  selection?: { ids: readonly string[]; onChange: (ids: string[]) => void };
  /** Adds a menu to each row. */
  onAction?: (pending: PendingAction) => void;
}

/** List tasks with their state, provider and run time. */
export function TaskTable({ label, tasks, selection, onAction }: TaskTableProps) {
  const can = useCan();
  const t = useT();
  const selectable = tasks.filter(({ project }) => can("task.manage", project));
  const isComplete = selectable.length > 0 && selection?.ids.length === selectable.length;
  return (
    <Table label={label} className="table-fixed">
      <thead>
        <tr>
          {selection && (
            <Th className="w-8 pr-0">
              <Checkbox
                aria-label={t("list.selectAll")}
                checked={isComplete}
                indeterminate={selection.ids.length > 0 && !isComplete}
                onCheckedChange={(checked) => selection.onChange(checked ? selectable.map(({ id }) => id) : [])}
              />
            </Th>
          )}
          <Th>{t("task")}</Th>
          <Th className="max-md:hidden">{t("state")}</Th>
          <Th className="w-40 max-xl:hidden">{t("provider")}</Th>
          <Th className="w-24 max-md:hidden">{t("runTime")}</Th>
          <Th className="w-36 max-md:hidden">{t("submitted")}</Th>
          {onAction && (
            <Th className="w-12">
              <span className="sr-only">{t("actions")}</span>
            </Th>
          )}
        </tr>
      </thead>
      <tbody>
        {tasks.map((task) => (
          <tr key={task.id} data-task={task.id} className="max-md:*:align-top">
            {selection && (
              <Td className="pr-0">
                <Can action="task.manage" project={task.project}>
                  <Checkbox
                    aria-label={t("list.select", { name: getTaskName(task) })}
                    checked={selection.ids.includes(task.id)}
                    onCheckedChange={(checked) =>
                      selection.onChange(
                        checked ? [...selection.ids, task.id] : selection.ids.filter((id) => id !== task.id),
                      )
                    }
                  />
                </Can>
              </Td>
            )}
            <Td>
              <div className="flex items-center gap-2">
                <div className="min-w-0 flex-1">
                  <TaskSummary task={task} />
                </div>
                <ProjectBadge project={task.project} />
              </div>
              <div className="mt-1.5 flex flex-wrap items-center gap-x-2 gap-y-1 md:hidden">
                <TaskBadge task={task} />
                <RelativeTime time={task.created_at} className="text-xs text-muted" />
                <Reason task={task} className="basis-full" />
              </div>
            </Td>
            <Td className="max-md:hidden">
              <div className="flex items-center gap-2">
                <TaskBadge task={task} />
                <Reason task={task} />
              </div>
            </Td>
            <Td className="truncate text-muted max-xl:hidden">{task.attempts.at(-1)?.provider_id ?? "—"}</Td>
            <Td className="max-md:hidden">
              <RunTime attempt={task.attempts.at(-1)} />
            </Td>
            <Td className="text-muted max-md:hidden">
              <RelativeTime time={task.created_at} />
            </Td>
            {onAction && (
              <Td className="pl-0 text-right">
                <TaskMenu task={task} onAction={onAction} />
              </Td>
            )}
          </tr>
        ))}
      </tbody>
    </Table>
  );
}
