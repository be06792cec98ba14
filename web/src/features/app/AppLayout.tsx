import { useQuery } from "@tanstack/react-query";
import { ChevronLeft } from "lucide-react";
import { useEffect, useRef } from "react";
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
import { type App, appQuery } from "./queries";

const TABS = [
  "deployments",
  "logs",
  "metrics",
  "events",
  "variables",
  "environments",
  "bindings",
  "domains",
  "firewall",
  "volumes",
  "revisions",
  "orchestration",
  "code",
  "terminal",
] as const;
const SOURCE_TABS: readonly string[] = ["variables", "environments", "bindings", "revisions", "orchestration", "code"];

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
      {app ? (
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
  const bar = useRef<HTMLElement>(null);
  const { pathname } = useLocation();
  useEffect(() => {
    const element = bar.current;
    if (!element || !pathname) return;
    // The observer also reports the initial size. Only the bar scrolls, so that a resize never moves the page.
    const observer = new ResizeObserver(() => {
      const tab = element.querySelector<HTMLElement>("[aria-current]");
      if (tab) element.scrollLeft = tab.offsetLeft + (tab.offsetWidth - element.clientWidth) / 2;
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, [pathname]);
  return (
    <NavTabs ref={bar} label={t("sections")} className="relative -mt-2">
      <NavTab end to={`/apps/${name}`}>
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
