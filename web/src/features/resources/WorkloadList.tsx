import { useQuery } from "@tanstack/react-query";
import { Link } from "react-router";
import { QueryState, StatusDot } from "@/components";
import { useT } from "./locales";
import { workloadsQuery } from "./queries";

/** List this node's components on some providers, with links to their applications. */
export function WorkloadList({ providerIds }: { providerIds: readonly string[] }) {
  const t = useT();
  const query = useQuery(workloadsQuery);
  return (
    <QueryState query={query}>
      {(all) => {
        const workloads = all.filter((each) => providerIds.includes(each.provider_id));
        if (!workloads.length) return <p className="text-[13px] text-muted">{t("panel.noWorkloads")}</p>;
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
          </ul>
        );
      }}
    </QueryState>
  );
}
