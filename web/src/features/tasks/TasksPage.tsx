import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { CircleAlert, CircleCheck, CirclePlay, Hourglass, ListChecks, SearchX, Square, Trash2, X } from "lucide-react";
import { useState } from "react";
import { useSearchParams } from "react-router";
import { useCan } from "@/access";
import {
  Button,
  Card,
  CodeBlock,
  CopyCliCommand,
  EmptyState,
  IconButton,
  Page,
  QueryState,
  SearchInput,
  Select,
  Skeleton,
  StatGrid,
  StatTile,
} from "@/components";
import { formatNumber } from "@/lib/format";
import { useDebounced } from "@/lib/hooks";
import { buildListCommand } from "./commands";
import { useT } from "./locales";
import { pageQuery } from "./queries";
import { listApplicable, type PendingAction, TaskActionDialog } from "./TaskActions";
import { NewTaskButton } from "./TaskParts";
import { TasksHeader } from "./TasksHeader";
import { TaskTable } from "./TaskTable";
import { countTasks, FILTERS, type Filter, parseFilter, type Task } from "./tasks";

const PAGE_SIZE = 50;
const TILES = [
  ["active", CirclePlay, "info"],
  ["waiting", Hourglass, "warning"],
  ["succeeded", CircleCheck, "success"],
  ["failed", CircleAlert, "danger"],
] as const;

/** Show the number of tasks by state, and the tasks themselves, newest first. */
export default function TasksPage() {
  const can = useCan();
  const t = useT();
  const [params, setParams] = useSearchParams();
  const filter = parseFilter(params.get("state") ?? "");
  const before = params.get("before") ?? "";
  const typed = params.get("search") ?? "";
  const search = useDebounced(typed.trim());
  const query = useQuery({ ...pageQuery(filter, PAGE_SIZE, before, search), placeholderData: keepPreviousData });
  const { counts, next, tasks = [] } = query.data ?? {};
  const [ids, setIds] = useState<string[]>([]);
  const [pending, setPending] = useState<PendingAction>();
  // No action may reach a task that has left the page.
  const selected = tasks.filter(({ id }) => ids.includes(id));

  function show(state: Filter, cursor = "", text = typed) {
    setIds([]);
    const shown = {
      ...(state !== "all" && { state }),
      ...(text && { search: text }),
      ...(cursor && { before: cursor }),
    };
    setParams(shown, { replace: text !== typed, preventScrollReset: !cursor, flushSync: true });
  }

  return (
    <Page>
      <TasksHeader />
      <StatGrid>
        {TILES.map(([name, icon, tone]) => (
          <StatTile
            key={name}
            label={t(`groups.${name}`)}
            value={
              counts ? (
                formatNumber(countTasks(counts, name))
              ) : query.error ? (
                "—"
              ) : (
                <Skeleton className="my-1 h-6 w-10" />
              )
            }
            icon={icon}
            tone={tone}
            className={`relative ${filter === name ? "border-accent" : "hover:border-line-strong"}`}
          >
            <button
              type="button"
              aria-label={t(`filters.${name}`)}
              aria-pressed={filter === name}
              className="absolute inset-0 rounded-lg"
              onClick={() => show(filter === name ? "all" : name)}
            />
          </StatTile>
        ))}
      </StatGrid>
      <Card>
        <div className="flex flex-wrap items-center gap-2 border-b px-4 py-2 max-sm:py-3">
          <SearchInput
            label={t("list.search")}
            maxLength={64}
            className="w-full sm:w-64"
            value={typed}
            onChange={(event) => show(filter, "", event.target.value)}
          />
          <Select aria-label={t("state")} value={filter} onChange={(event) => show(parseFilter(event.target.value))}>
            {(Object.keys(FILTERS) as Filter[]).map((name) => (
              <option key={name} value={name}>
                {t(`filters.${name}`)}
              </option>
            ))}
          </Select>
          <span role="status" className="ml-auto shrink-0 text-[13px] text-muted">
            {counts && !search && t("list.total", { count: countTasks(counts, filter) })}
          </span>
          <CopyCliCommand compact args={buildListCommand(filter, search)} />
        </div>
        <QueryState query={query}>
          {() =>
            tasks.length ? (
              <TaskTable
                label={t("list.title")}
                tasks={tasks}
                selection={can("task.manage") ? { ids: selected.map(({ id }) => id), onChange: setIds } : undefined}
                onAction={setPending}
              />
            ) : (
              <NoTasks onClear={filter !== "all" || before || search ? () => show("all", "", "") : undefined} />
            )
          }
        </QueryState>
        {(before || next) && (
          <div className="flex justify-end gap-2 border-t px-4 py-2">
            <Button size="sm" disabled={!before} onClick={() => show(filter)}>
              {t("list.newest")}
            </Button>
            <Button size="sm" disabled={!next || query.isPlaceholderData} onClick={() => show(filter, next ?? "")}>
              {t("list.older")}
            </Button>
          </div>
        )}
      </Card>
      {selected.length > 0 && <SelectionBar tasks={selected} onAction={setPending} onClear={() => setIds([])} />}
      {pending && <TaskActionDialog {...pending} onClose={() => setPending(undefined)} onDone={() => setIds([])} />}
    </Page>
  );
}

function NoTasks({ onClear }: { onClear: (() => void) | undefined }) {
  const t = useT();
  if (onClear) {
    const action = <Button onClick={onClear}>{t("list.showAll")}</Button>;
    return <EmptyState icon={SearchX} title={t("list.noMatch")} action={action} className="py-16" />;
  }
  const description = (
    <>
      {t("list.emptyHint")}
      <CodeBlock text="iarnet run busybox:stable echo hello" className="mt-3" />
    </>
  );
  return (
    <EmptyState
      icon={ListChecks}
      title={t("list.empty")}
      description={description}
      action={<NewTaskButton />}
      className="py-16"
    />
  );
}

interface SelectionBarProps {
  tasks: readonly Task[];
  onAction: (pending: PendingAction) => void;
  onClear: () => void;
}

function SelectionBar({ tasks, onAction, onClear }: SelectionBarProps) {
  const t = useT();
  return (
    <section
      aria-label={t("list.bulk")}
      className="sticky bottom-4 z-10 mx-auto mt-auto flex flex-wrap items-center justify-center gap-1.5 rounded-xl border bg-raised py-2 pr-2 pl-4 shadow-lg"
    >
      <span className="mr-2 text-[13px] font-medium">{t("list.selected", { count: tasks.length })}</span>
      {(["stop", "delete"] as const).map((action) => (
        <Button
          key={action}
          size="sm"
          className={action === "delete" ? "text-danger" : undefined}
          disabled={!listApplicable({ action, tasks }).length}
          onClick={() => onAction({ action, tasks })}
        >
          {action === "stop" ? <Square /> : <Trash2 />}
          {t(`${action}.label`)}
        </Button>
      ))}
      <IconButton size="sm" label={t("list.clearSelection")} onClick={onClear}>
        <X />
      </IconButton>
    </section>
  );
}
