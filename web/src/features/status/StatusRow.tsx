import { useQuery } from "@tanstack/react-query";
import { ChartLine, Ellipsis, RotateCw, ScrollText, Square } from "lucide-react";
import { memo, type ReactNode } from "react";
import { Link } from "react-router";
import { useCan } from "@/access";
import { caller } from "@/api/caller";
import { Badge, Button, DropdownMenu, MenuItem, MenuSeparator, Meter, StatusBadge, Td } from "@/components";
import { isChanging } from "@/features/app/lifecycle";
import { appQuery } from "@/features/app/queries";
import { formatBytes, formatDuration, formatPercent } from "@/lib/format";
import { useStore } from "@/lib/store";
import { useT } from "./locales";
import type { AppStatus } from "./statuses";

/** The height of every row in pixels. */
export const ROW_HEIGHT = 52;

/** An action that a row asks to be confirmed. */
export interface RowAction {
  action: "restart" | "stop";
  app: string;
}

interface StatusRowProps {
  app: AppStatus;
  rowIndex: number;
  onAction: (action: RowAction) => void;
}

/** Show an application's status, usage, nodes and actions. */
export const StatusRow = memo(function StatusRow({ app, rowIndex, onAction }: StatusRowProps) {
  const t = useT();
  const hasProblem = app.status === "warning" || app.status === "error";
  const failure = app.healthChecks.find((check) => check.status === "fail");
  const problem = failure ? failure.message : app.state === "failed" ? t("lastChangeFailed") : "";
  const note = (hasProblem && problem) || (app.name === app.id ? "" : app.id);
  const [node, ...otherNodes] = app.runningOn;
  return (
    <tr
      aria-rowindex={rowIndex}
      style={{ height: ROW_HEIGHT }}
      className="whitespace-nowrap bg-surface not-first:border-t hover:bg-canvas [&>td]:py-0"
    >
      <Td>
        <Link to={`/apps/${app.id}`} className="block w-fit max-w-full truncate rounded-xs font-medium hover:underline">
          {app.name}
        </Link>
        {note && (
          <div title={failure ? `${failure.name}: ${note}` : note} className="truncate text-xs text-muted">
            {note}
          </div>
        )}
      </Td>
      <Td>
        <StatusBadge status={isChanging({ status: app.state }) ? app.state : app.status} />
      </Td>
      <Td>
        {typeof app.uptimeSeconds === "number" ? formatDuration(Math.ceil(app.uptimeSeconds)) : <Dash />}
        {app.restarts > 0 && <div className="text-xs text-warning">{t("restarts", { count: app.restarts })}</div>}
      </Td>
      <Td>
        <Share label={t("columns.cpu")} percent={app.cpu} />
      </Td>
      <Td>
        <Share label={t("columns.memory")} percent={app.memory} />
      </Td>
      <Td>{typeof app.network === "number" ? `${formatBytes(app.network)}/s` : <Dash />}</Td>
      <Td>
        <div className="flex gap-1" title={app.runningOn.join(", ")}>
          {node ? (
            <Badge className="min-w-0 shrink">
              <span className="truncate">{node}</span>
            </Badge>
          ) : (
            <Dash />
          )}
          {otherNodes.length > 0 && (
            <Badge>
              +{otherNodes.length}
              <span className="sr-only">: {otherNodes.join(", ")}</span>
            </Badge>
          )}
        </div>
      </Td>
      <Td className="sticky right-0 bg-inherit pl-2 max-md:shadow-[inset_1px_0_var(--color-line)]">
        <Actions app={app} onAction={onAction} />
      </Td>
    </tr>
  );
});

function Share({ label, percent }: { label: string; percent: number | null | undefined }) {
  if (typeof percent !== "number") return <Dash />;
  return (
    <div className="flex items-center gap-2">
      <Meter label={label} value={percent} max={100} className="w-16 shrink-0" />
      {formatPercent(percent / 100)}
    </div>
  );
}

function Dash() {
  return <span className="text-muted">—</span>;
}

/** Show the children if the user may operate an application. A status has no project, so that is read if it matters. */
function IfOperable({ app, children }: { app: string; children: ReactNode }) {
  const can = useCan();
  const isAlwaysAllowed = useStore(caller)?.actions.includes("app.operate");
  const project = useQuery({ ...appQuery(app), enabled: !isAlwaysAllowed }).data?.project;
  return isAlwaysAllowed || (project && can("app.operate", project)) ? children : null;
}

function Actions({ app, onAction }: Omit<StatusRowProps, "rowIndex">) {
  const t = useT();
  const hasInstances = app.instances > 0 || app.healthChecks.length > 0;
  const disabled = isChanging({ status: app.state }) || !(hasInstances || ["running", "degraded"].includes(app.state));
  const trigger = (
    <Button variant="ghost" size="sm" className="flex w-7 px-0" aria-label={t("actionsOf", { name: app.name })}>
      <Ellipsis />
    </Button>
  );
  return (
    <DropdownMenu trigger={trigger}>
      <MenuItem asChild>
        <Link to={`/apps/${app.id}/logs`}>
          <ScrollText />
          {t("logs")}
        </Link>
      </MenuItem>
      <MenuItem asChild>
        <Link to={`/apps/${app.id}/metrics`}>
          <ChartLine />
          {t("metrics")}
        </Link>
      </MenuItem>
      <IfOperable app={app.id}>
        <MenuSeparator />
        <MenuItem disabled={disabled} onSelect={() => onAction({ action: "restart", app: app.id })}>
          <RotateCw />
          {t("restart")}
        </MenuItem>
        <MenuItem destructive disabled={disabled} onSelect={() => onAction({ action: "stop", app: app.id })}>
          <Square />
          {t("stop")}
        </MenuItem>
      </IfOperable>
    </DropdownMenu>
  );
}
