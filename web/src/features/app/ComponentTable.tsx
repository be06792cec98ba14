import { ArrowRightLeft, Layers, RotateCw, ScrollText } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import type { Schemas } from "@/api/client";
import { Button, Card, CardHeader, ExternalLink, IconButton, StatusBadge, Table, Td, Th } from "@/components";
import { KindIcon } from "@/components/graph";
import { formatBytes, formatCores } from "@/lib/format";
import { ActionDialog } from "./ActionDialog";
import { isActive, isChanging, isResource } from "./lifecycle";
import { useT } from "./locales";
import type { App } from "./queries";
import { ScaleDialog } from "./ScaleDialog";

type Component = Schemas["ComponentView"];

interface ComponentTableProps {
  app: App;
  /** Show only this component. */
  selected: string | undefined;
  onShowAll: () => void;
}

/** List an application's components, with buttons to scale and restart each. */
export function ComponentTable({ app, selected, onShowAll }: ComponentTableProps) {
  const t = useT();
  const [dialog, setDialog] = useState<{ action: "scale" | "restart"; component: Component }>();
  const close = () => setDialog(undefined);
  const showAll = selected && (
    <Button size="sm" onClick={onShowAll}>
      {t("overview.showAll")}
    </Button>
  );
  return (
    <Card>
      <CardHeader title={t("overview.components")} actions={showAll} />
      <Table stacked label={t("overview.components")}>
        <thead>
          <tr>
            <Th>{t("component")}</Th>
            <Th>{t("state")}</Th>
            <Th>{t("overview.replicas")}</Th>
            <Th>{t("overview.requests")}</Th>
            <Th>{t("overview.storage")}</Th>
            <Th>{t("overview.address")}</Th>
            <Th className="text-right">{t("actions")}</Th>
          </tr>
        </thead>
        <tbody className="whitespace-nowrap">
          {app.components
            .filter(({ name }) => !selected || name === selected)
            .map((component) => (
              <ComponentRow
                key={component.name}
                app={app}
                component={component}
                onAction={(action) => setDialog({ action, component })}
              />
            ))}
        </tbody>
      </Table>
      {dialog?.action === "scale" && <ScaleDialog app={app.name} components={[dialog.component]} onClose={close} />}
      {dialog?.action === "restart" && (
        <ActionDialog action="restart" app={app.name} component={dialog.component.name} onClose={close} />
      )}
    </Card>
  );
}

function StorageCell({ used, request }: { used: number | null; request: number }) {
  if (used === null) return <Td className="text-muted max-sm:hidden">—</Td>;
  return (
    <Td className={request > 0 && used > request ? "text-danger" : "text-muted"}>
      {request > 0 ? `${formatBytes(used)} / ${formatBytes(request)}` : formatBytes(used)}
    </Td>
  );
}

function ComponentRow({
  app,
  component,
  onAction,
}: {
  app: App;
  component: Component;
  onAction: (action: "scale" | "restart") => void;
}) {
  const t = useT();
  const { name, kind, instances, resources, addresses } = component;
  const locked = isChanging(app) || !isActive(app) || kind === "job";
  return (
    <tr>
      <Td>
        <span className="flex items-center gap-2 font-medium">
          <KindIcon kind={kind} className="size-6" />
          {name}
        </span>
      </Td>
      <Td>
        <StatusBadge status={component.state} />
        {component.detail && (
          <p title={component.detail} className="mt-1 max-w-72 truncate text-xs text-muted">
            {component.detail}
          </p>
        )}
      </Td>
      <Td>
        {kind === "job"
          ? "—"
          : `${instances.filter(({ state }) => state === "running").length} / ${component.replicas}`}
      </Td>
      <Td className="text-muted">{`${formatCores(resources.cpu_millis / 1000)} · ${formatBytes(resources.memory_bytes)}`}</Td>
      <StorageCell used={component.storage_bytes} request={resources.storage_bytes * component.replicas} />
      <Td className={addresses.length === 0 ? "max-sm:hidden" : undefined}>
        <div className="flex flex-col">
          {addresses.map((url) => (
            <ExternalLink key={url} href={url} />
          ))}
          {addresses.length === 0 && <span className="text-muted">—</span>}
        </div>
      </Td>
      <Td data-actions>
        <div className="flex justify-end">
          <IconButton asChild size="sm" label={t("overview.logsOf", { name })}>
            <Link to={`/apps/${app.name}/logs?component=${name}`}>
              <ScrollText />
            </Link>
          </IconButton>
          {!locked && (
            <Can action="app.move">
              <IconButton asChild size="sm" label={t("overview.moveOf", { name })}>
                <Link to={`/moves?start=${app.name}&component=${name}`}>
                  <ArrowRightLeft />
                </Link>
              </IconButton>
            </Can>
          )}
          <Can action="app.operate">
            {!isResource(app) && (
              <IconButton
                size="sm"
                label={t("overview.scaleOf", { name })}
                disabled={locked}
                onClick={() => onAction("scale")}
              >
                <Layers />
              </IconButton>
            )}
            <IconButton
              size="sm"
              label={t("overview.restartOf", { name })}
              disabled={locked || instances.length === 0}
              onClick={() => onAction("restart")}
            >
              <RotateCw />
            </IconButton>
          </Can>
        </div>
      </Td>
    </tr>
  );
}
