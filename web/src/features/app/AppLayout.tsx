import { useQuery } from "@tanstack/react-query";
import { ChevronLeft } from "lucide-react";
import { Link, Outlet, useLocation, useMatch, useParams } from "react-router";
import { ProjectScope, useCan } from "@/access";
import { findPageAction } from "@/access/pages";
import { toProblem } from "@/api/errors";
import { PROGRESS_FALLBACK_MS } from "@/api/queries";
import { Alert, ErrorState, LoadingState, NavTab, NavTabs, Page, PageHeader } from "@/components";
import { ForbiddenPage } from "@/shell/ErrorPages";
import { AppHeader } from "./AppHeader";
import { DeploymentBanner } from "./DeploymentBanner";
import { isResource } from "./lifecycle";
import { useT } from "./locales";
import { ProblemList } from "./ProblemList";
import { type App, appQuery } from "./queries";
import { SOURCE_TABS, TABS } from "./tabs";

/** Show an application's header and tabs. The tabs get the application from `useApp`. */
export default function AppLayout() {
  const t = useT();
  const { app: name = "" } = useParams();
  const query = useQuery({
    ...appQuery(name),
    refetchInterval: ({ state }) =>
      !state.error &&
      (state.data?.is_node_overloaded || state.data?.deployment?.status === "running") &&
      PROGRESS_FALLBACK_MS,
  });
  // Reading a missing application again clears the error. The page must stay, or it would start another read.
  const isMissing = query.error ? toProblem(query.error).status === 404 : query.isFetched && !query.data;
  const app = isMissing ? undefined : query.data;
  // A deployment can be shown before it has created its application, and after it has deleted it.
  const deploymentOnly = useMatch("/apps/:app/deployments/:id") && isMissing;
  const parent = app && isResource(app) ? { to: `/resources/${name}`, label: t("resource", { name }) } : undefined;
  return (
    <Page key={name}>
      <Link
        to={parent?.to ?? "/apps"}
        className="-mb-3 -ml-1 inline-flex w-fit items-center gap-0.5 text-xs text-muted hover:text-fg"
      >
        <ChevronLeft className="size-3.5" />
        {parent?.label ?? t("applications")}
      </Link>
      {app?.status === "unknown" ? (
        <>
          <AppHeader app={app} />
          <ProblemList problems={app.problems} />
        </>
      ) : app ? (
        <ProjectScope project={app.project}>
          <AppHeader app={app} />
          <TabBar app={app} />
          {app.is_node_overloaded && (
            <Alert tone="warning" title={t("banner.overloaded")}>
              {t("banner.overloadedHint")}
            </Alert>
          )}
          <DeploymentBanner app={app} />
          <TabGuard app={app} />
        </ProjectScope>
      ) : (
        <>
          <PageHeader title={name} />
          {deploymentOnly ? (
            <Outlet />
          ) : query.error ? (
            <ErrorState error={query.error} onRetry={query.refetch} />
          ) : (
            <LoadingState className="p-0" />
          )}
        </>
      )}
    </Page>
  );
}

function TabGuard({ app }: { app: App }) {
  const can = useCan();
  const action = findPageAction(useLocation().pathname);
  return !action || can(action) ? <Outlet context={app} /> : <ForbiddenPage action={action} />;
}

function TabBar({ app }: { app: App }) {
  const { name } = app;
  const t = useT();
  // The editor of the graph belongs to the overview.
  const isEditing = useMatch("/apps/:app/orchestration") !== null;
  return (
    <NavTabs label={t("sections")} className="-mt-2">
      <NavTab end={!isEditing} to={`/apps/${name}`}>
        {t("tab.overview")}
      </NavTab>
      {TABS.filter((tab) => !(isResource(app) && SOURCE_TABS.includes(tab))).map((tab) => (
        <NavTab key={tab} to={`/apps/${name}/${tab}`}>
          {t(`tab.${tab}`)}
        </NavTab>
      ))}
    </NavTabs>
  );
}
