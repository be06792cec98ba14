import { CircleAlert, Clock, GitBranch, Package, Play, Square } from "lucide-react";
import { memo } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { Button, Card, Checkbox, ExternalLink, ProjectBadge, RelativeTime, StatusBadge } from "@/components";
import { cn } from "@/lib/cn";
import { ControllerBadge } from "../app/ControllerBadge";
import {
  type Action,
  getFailedDeployment,
  getRunAction,
  getShownStatus,
  isActive,
  isChanging,
  isUploaded,
  PERMISSIONS,
} from "../app/lifecycle";
import { useT as useAppT } from "../app/locales";
import type { App } from "../app/queries";
import { getDeploymentPath } from "../deployments/follow";
import { useT } from "./locales";

export interface CardHandlers {
  onSelect: (app: App, selected: boolean) => void;
  onAction: (app: string, action: Action) => void;
}

/** Show an application's summary, with a button to run or stop it. */
export const AppCard = memo(function AppCard({
  app,
  selected,
  onSelect,
  onAction,
}: CardHandlers & { app: App; selected: boolean }) {
  const t = useT();
  const appT = useAppT();
  const failed = getFailedDeployment(app);
  const [address] = Object.values(app.addresses);
  const active = isActive(app);
  const action = active ? "stop" : getRunAction(app);
  return (
    <Card
      role="group"
      aria-label={app.name}
      className={cn(
        "relative flex h-full flex-col hover:border-line-strong",
        selected && "border-accent hover:border-accent",
      )}
    >
      <div className="flex min-h-0 flex-1 flex-col gap-1.5 px-4 pt-3.5 pb-3">
        <div className="flex items-center gap-2.5">
          <Can action="app.operate" project={app.project}>
            <Checkbox
              className="relative z-1"
              aria-label={t("select", { name: app.name })}
              checked={selected}
              onCheckedChange={(checked) => onSelect(app, checked)}
            />
          </Can>
          <h2 className="min-w-0 flex-1 truncate font-semibold">
            <Link to={`/apps/${app.name}`} className="-outline-offset-2 after:absolute after:inset-0">
              {app.title || app.name}
            </Link>
          </h2>
          <ControllerBadge app={app} />
          <StatusBadge status={getShownStatus(app)} />
        </div>
        <p className="line-clamp-2 text-[13px] text-muted wrap-anywhere">{app.description || app.git.url}</p>
        <div className="mt-auto grid grid-cols-2 gap-x-3 gap-y-1.5 text-xs text-muted *:flex *:min-w-0 *:items-center *:gap-1.5 [&_svg]:size-3.5 [&_svg]:shrink-0">
          <span>
            <GitBranch />
            <span className="truncate">
              {isUploaded(app) ? appT("uploaded") : app.git.ref || appT("defaultBranch")}
            </span>
          </span>
          <span>
            <Package />
            <span className="truncate">{appT(`type.${app.type ?? "unknown"}`)}</span>
          </span>
          <span className="col-span-2">
            <Clock />
            {app.status === "unknown" ? (
              "—"
            ) : app.last_deployed_at ? (
              <span>
                {t("deployed")} <RelativeTime time={app.last_deployed_at} />
              </span>
            ) : (
              t("neverDeployed")
            )}
            <ProjectBadge project={app.project} className="-my-0.5 ml-auto" />
          </span>
        </div>
      </div>
      <div className="flex h-11 shrink-0 items-center gap-3 border-t pr-3 pl-4 text-xs *:relative *:z-1">
        {failed ? (
          <Link
            to={getDeploymentPath(failed.id)}
            className="inline-flex min-w-0 items-center gap-1.5 text-danger hover:underline"
          >
            <CircleAlert className="size-3.5 shrink-0" />
            <span className="truncate">{t("lastFailed")}</span>
          </Link>
        ) : (
          address && <ExternalLink href={address} />
        )}
        {isChanging(app) && app.deployment ? (
          <Button asChild size="sm" className="ml-auto">
            <Link to={getDeploymentPath(app.deployment.id)}>{t("progress")}</Link>
          </Button>
        ) : app.status === "unknown" ? null : (
          <Can action={PERMISSIONS[action]} project={app.project}>
            <Button size="sm" className="ml-auto" onClick={() => onAction(app.name, action)}>
              {active ? <Square /> : <Play />}
              {active ? appT("action.stop.label") : t("run")}
            </Button>
          </Can>
        )}
      </div>
    </Card>
  );
});
