import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { Card, CardHeader, EmptyState, QueryState } from "@/components";
import { formatNumber } from "@/lib/format";
import { useT } from "./locales";
import { pageQuery } from "./queries";
import { NewTaskButton } from "./TaskParts";
import { TaskTable } from "./TaskTable";
import { countTasks } from "./tasks";

const ROWS = 5;
const GROUPS = ["all", "active", "waiting", "succeeded", "failed"] as const;

/** Show the number of tasks by state, and the latest ones. */
export function RecentTasksCard() {
  const t = useT();
  const query = useQuery(pageQuery("all", ROWS));
  const { data } = query;
  const links =
    !!data?.tasks.length &&
    GROUPS.map((name) => (
      <Link
        key={name}
        to={name === "all" ? "/tasks" : `/tasks?state=${name}`}
        className="rounded-md border px-2 py-1 text-xs text-muted hover:border-line-strong"
      >
        {t(`groups.${name}`)}{" "}
        <span className="ml-0.5 font-semibold text-fg tabular-nums">{formatNumber(countTasks(data.counts, name))}</span>
      </Link>
    ));
  return (
    <Card role="region" aria-label={t("recent")}>
      <CardHeader title={t("recent")} actions={links} />
      <QueryState query={query}>
        {({ tasks }) =>
          tasks.length ? (
            <TaskTable label={t("recent")} tasks={tasks} />
          ) : (
            <EmptyState
              title={t("list.empty")}
              description={t("description")}
              action={<NewTaskButton />}
              className="py-6"
            />
          )
        }
      </QueryState>
    </Card>
  );
}
