import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { api, unwrap } from "@/api/client";
import { EmptyState, ErrorState, Select, Spinner } from "@/components";
import { LogViewer, toLogLines } from "@/components/logs";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import type { Deployment, Progress } from "./queries";

/** Show the output of a deployment's builds, starting with one that failed or is running. */
export function BuildOutput({ deployment, progress }: { deployment: Deployment; progress: Progress }) {
  const t = useT();
  const [chosen, choose] = useQueryParam("build");
  const builds = progress.timeline.operations.filter((span) => span.kind === "build");
  const build =
    builds.findLast((span) => span.component === chosen) ??
    builds.find((span) => span.state === "failed") ??
    builds.find((span) => span.state === "running") ??
    builds.at(-1);
  const component = build?.component ?? "";
  const running = build?.state === "running";
  const query = useQuery({
    queryKey: ["app", deployment.app, "build-log", deployment.run_id, component],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/deployments/{deployment_id}/builds/{component}", {
          params: { path: { deployment_id: deployment.id, component } },
        }),
      ),
    enabled: !!build,
  });
  const lines = useMemo(() => toLogLines(query.data?.lines ?? []), [query.data]);
  if (!build) return null;

  const components = [...new Set(builds.map((span) => span.component))];
  let empty = <EmptyState title={t("build.empty")} description={t("build.emptyHint")} className="py-5" />;
  if (query.error) empty = <ErrorState error={query.error} onRetry={query.refetch} className="m-4" />;
  else if (query.isPending || running) empty = <Spinner className="m-8" />;
  else if (query.data?.replaced) {
    empty = <EmptyState title={t("build.replaced")} description={t("build.replacedHint")} className="py-5" />;
  }
  return (
    <LogViewer
      key={component}
      title={components.length > 1 ? t("build.title") : t("build.titleOf", { component })}
      label={t("build.title")}
      lines={lines}
      fileName={`${deployment.id}-${component}-build.log`}
      maxRows={18}
      empty={empty}
      controls={
        components.length > 1 && (
          <Select
            aria-label={t("component")}
            className="max-w-44"
            value={component}
            onChange={(event) => choose(event.target.value)}
          >
            {components.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </Select>
        )
      }
    />
  );
}
