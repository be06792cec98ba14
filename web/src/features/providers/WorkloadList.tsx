import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { QueryState, StatusDot } from "@/components";
import { formatBytes, formatCores } from "@/lib/format";
import { useT } from "./locales";
import { workloadsQuery } from "./queries";

/** List this node's components and tasks on some providers, with links to their pages. */
export function WorkloadList({ providerIds }: { providerIds: readonly string[] }) {
  const t = useT();
  const query = useQuery(workloadsQuery);
  return (
    <QueryState query={query}>
      {(all) => {
        const workloads = all.workloads.filter((each) => providerIds.includes(each.provider_id));
        const tasks = all.tasks.filter((each) => providerIds.includes(each.provider_id));
        if (!workloads.length && !tasks.length)
          return <p className="text-[13px] text-muted">{t("panel.noWorkloads")}</p>;
        return (
          <ul aria-label={t("panel.workloads")} className="max-h-72 divide-y overflow-y-auto rounded-lg border">
            {workloads.map(({ provider_id, app, component, running, instances }) => (
              <li key={`${provider_id}/${app}/${component}`} className="flex items-center gap-2 px-3 py-2">
                <StatusDot tone={running === instances ? "success" : running ? "warning" : "neutral"} />
                <Link to={`/apps/${app}`} className="link truncate font-medium">
                  {app}
                </Link>
                <span className="min-w-0 flex-1 truncate text-muted">{component}</span>
                <span className="shrink-0 text-xs text-muted tabular-nums">
                  {t("panel.running", { running, total: instances })}
                </span>
              </li>
            ))}
            {tasks.map(({ task_id, name, state, resources }) => (
              <li key={task_id} className="flex items-center gap-2 px-3 py-2">
                <StatusDot tone={state === "running" ? "success" : "info"} />
                <Link to={`/tasks/${task_id}`} className="link truncate font-medium">
                  {name ?? task_id}
                </Link>
                <span className="min-w-0 flex-1 truncate text-muted">{t("panel.task")}</span>
                <span className="shrink-0 text-xs text-muted tabular-nums">
                  {formatCores(resources.cpu_millis / 1000)} · {formatBytes(resources.memory_bytes)}
                </span>
              </li>
            ))}
          </ul>
        );
      }}
    </QueryState>
  );
}
