import {
  Code,
  Ellipsis,
  GitBranch,
  Globe,
  Layers,
  Pencil,
  Play,
  Rocket,
  RotateCw,
  Square,
  SquareTerminal,
  Trash2,
} from "lucide-react";
import { useState } from "react";
import { NavLink } from "react-router";
import { Can, useCanOpen } from "@/access";
import {
  Button,
  DropdownMenu,
  ExternalLink,
  MenuItem,
  MenuSeparator,
  PageHeader,
  ProjectBadge,
  StatusBadge,
} from "@/components";
import { EnvironmentSwitcher } from "@/features/environments/EnvironmentSwitcher";
import { formatCommit } from "@/lib/format";
import { ActionDialog } from "./ActionDialog";
import { ControllerBadge } from "./ControllerBadge";
import { DetailsDialog } from "./DetailsDialog";
import { type Action, getShownStatus, isActive, isChanging, isResource, isUploaded, PERMISSIONS } from "./lifecycle";
import { useT } from "./locales";
import type { App } from "./queries";
import { ScaleDialog } from "./ScaleDialog";

const MAX_ADDRESSES = 3;

/** Show an application's name, status, addresses and actions. */
export function AppHeader({ app }: { app: App }) {
  return (
    <PageHeader
      title={app.title || app.name}
      badge={
        <>
          {!isResource(app) && app.status !== "unknown" && <EnvironmentSwitcher app={app.name} />}
          <StatusBadge status={getShownStatus(app)} />
          <ControllerBadge app={app} />
          <ProjectBadge project={app.project} />
        </>
      }
      description={!isResource(app) && <Summary app={app} />}
      actions={
        app.status !== "unknown" && (
          <>
            {!app.controller && <Tools app={app} />}
            <Actions app={app} />
          </>
        )
      }
    />
  );
}

function Summary({ app }: { app: App }) {
  const t = useT();
  return (
    <div className="flex flex-wrap items-center gap-x-4 gap-y-1 text-[13px] [&>span>svg]:size-3.5 [&>span>svg]:shrink-0">
      {app.title && app.title !== app.name && <code className="text-xs">{app.name}</code>}
      <span className="inline-flex min-w-0 items-center gap-1.5">
        <GitBranch />
        <span className="max-w-48 truncate">{isUploaded(app) ? t("uploaded") : app.git.ref || t("defaultBranch")}</span>
        {app.commit && <code className="text-xs">{formatCommit(app.commit)}</code>}
      </span>
      {Object.entries(app.addresses)
        .slice(0, MAX_ADDRESSES)
        .map(([component, url]) => (
          <span key={component} title={component} className="inline-flex min-w-0 items-center gap-1.5">
            <Globe />
            <ExternalLink href={url} />
          </span>
        ))}
    </div>
  );
}

function Tools({ app }: { app: App }) {
  const t = useT();
  const canOpen = useCanOpen();
  const link = (tool: "code" | "terminal", Icon: typeof Code) =>
    canOpen(`/apps/${app.name}/${tool}`) && (
      <Button asChild variant="ghost" className="px-2 aria-[current]:bg-accent-soft aria-[current]:text-accent">
        <NavLink to={`/apps/${app.name}/${tool}`}>
          <Icon />
          {t(`tab.${tool}`)}
        </NavLink>
      </Button>
    );
  return (
    <nav aria-label={t("tools")} className="flex gap-1 empty:hidden max-sm:order-last">
      {!isResource(app) && link("code", Code)}
      {link("terminal", SquareTerminal)}
    </nav>
  );
}

function Actions({ app }: { app: App }) {
  const t = useT();
  const [dialog, setDialog] = useState<Action | "scale" | "edit">();
  const close = () => setDialog(undefined);
  const busy = isChanging(app);
  const active = isActive(app);
  const scalable = app.components.filter(({ kind }) => kind !== "job");
  const button = (action: Action, Icon: typeof Play) => (
    <Can action={PERMISSIONS[action]}>
      <Button variant={action === "deploy" ? "primary" : "secondary"} disabled={busy} onClick={() => setDialog(action)}>
        <Icon />
        {t(`action.${action}.label`)}
      </Button>
    </Can>
  );
  return (
    <>
      {active && button("restart", RotateCw)}
      {active ? button("stop", Square) : app.revision > 0 && button("start", Play)}
      {!isResource(app) && button("deploy", Rocket)}
      {!isResource(app) && (
        <Can action="app.configure">
          <DropdownMenu
            trigger={
              <Button aria-label={t("moreActions")} className="w-8 px-0">
                <Ellipsis />
              </Button>
            }
          >
            <Can action="app.operate">
              <MenuItem disabled={busy || !active || scalable.length === 0} onSelect={() => setDialog("scale")}>
                <Layers />
                {t("scale.label")}
              </MenuItem>
            </Can>
            <MenuItem onSelect={() => setDialog("edit")}>
              <Pencil />
              {t("edit.label")}
            </MenuItem>
            <Can action="app.delete">
              <MenuSeparator />
              <MenuItem destructive disabled={busy} onSelect={() => setDialog("delete")}>
                <Trash2 />
                {t("action.delete.label")}
              </MenuItem>
            </Can>
          </DropdownMenu>
        </Can>
      )}
      {dialog === "scale" && <ScaleDialog app={app.name} components={scalable} onClose={close} />}
      {dialog === "edit" && <DetailsDialog app={app} onClose={close} />}
      {dialog && dialog !== "scale" && dialog !== "edit" && (
        <ActionDialog action={dialog} app={app.name} onClose={close} />
      )}
    </>
  );
}
