import { useQuery } from "@tanstack/react-query";
import { FolderOpen, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Card,
  CardHeader,
  ConfirmDialog,
  EmptyState,
  IconButton,
  PageLink,
  QueryState,
  Table,
  Td,
  Th,
} from "@/components";
import { formatBytes } from "@/lib/format";
import { useT } from "./locales";
import { refreshApp } from "./queries";
import { VolumeFilesDialog } from "./VolumeFilesDialog";

type Volume = Schemas["VolumeView"];

const STATE_TONES = { "in-use": "success", idle: "neutral", orphaned: "warning" } as const;

/** List all volumes, or those of `app`, open their files, and delete those that are not in use. */
export function VolumesCard({ app }: { app?: string }) {
  const t = useT();
  const query = useQuery({
    queryKey: app ? ["app", app, "volumes"] : ["apps", "volumes"],
    queryFn: () => unwrap(api.GET("/api/v1/volumes", { params: { query: { app } } })),
  });
  const [deleting, setDeleting] = useState<Volume>();
  const [browsing, setBrowsing] = useState<Volume>();
  return (
    <Card>
      {app && <CardHeader title={t("volumes.title")} description={t("volumes.description")} />}
      <QueryState query={query}>
        {({ volumes }) =>
          volumes.length === 0 ? (
            <EmptyState
              className="py-5"
              title={t("volumes.empty")}
              action={
                app ? (
                  <PageLink to={`/apps/${app}/code`}>{t("volumes.emptyAction")}</PageLink>
                ) : (
                  <PageLink to="/apps">{t("volumes.chooseApp")}</PageLink>
                )
              }
              description={t("volumes.emptyHint")}
            />
          ) : (
            <Table stacked label={t("volumes.title")}>
              <thead>
                <tr>
                  <Th>{t("name")}</Th>
                  <Th>{t("component")}</Th>
                  <Th>{t("provider")}</Th>
                  <Th>{t("volumes.size")}</Th>
                  <Th>{t("state")}</Th>
                  <Th className="text-right">{t("actions")}</Th>
                </tr>
              </thead>
              <tbody className="whitespace-nowrap">
                {volumes.map((volume) => (
                  <tr key={`${volume.provider_id}/${volume.name}`}>
                    <Td className="font-mono text-xs font-medium">
                      {app || volume.state === "orphaned" || volume.kind !== "application" ? (
                        volume.short_name || volume.name
                      ) : (
                        <Link to={`/apps/${volume.app}/data`} className="link">
                          {volume.name}
                        </Link>
                      )}
                    </Td>
                    <Td>
                      {volume.kind === "application"
                        ? volume.component
                        : t(`volumes.kind.${volume.kind}`, { name: volume.copy_of || "—" })}
                    </Td>
                    <Td>{volume.provider_id}</Td>
                    <Td>{volume.size_bytes === null ? "—" : formatBytes(volume.size_bytes)}</Td>
                    <Td>
                      <Badge tone={STATE_TONES[volume.state]}>{t(`volumes.state.${volume.state}`)}</Badge>
                    </Td>
                    <Td data-actions className="text-right">
                      {(volume.kind === "application" || volume.short_name) && (
                        <Can action={volume.project ? "task.exec" : "app.exec"}>
                          <IconButton
                            size="sm"
                            label={t("volumes.filesOf", { name: volume.short_name || volume.name })}
                            onClick={() => setBrowsing(volume)}
                          >
                            <FolderOpen />
                          </IconButton>
                        </Can>
                      )}
                      {(!volume.project || volume.state === "orphaned") && (
                        <Can action="volume.delete">
                          <IconButton
                            size="sm"
                            label={t("volumes.deleteOf", { name: volume.short_name || volume.name })}
                            onClick={() => setDeleting(volume)}
                          >
                            <Trash2 />
                          </IconButton>
                        </Can>
                      )}
                    </Td>
                  </tr>
                ))}
              </tbody>
            </Table>
          )
        }
      </QueryState>
      {deleting && <DeleteVolumeDialog volume={deleting} onClose={() => setDeleting(undefined)} />}
      {browsing && <VolumeFilesDialog volume={browsing} onClose={() => setBrowsing(undefined)} />}
    </Card>
  );
}

function DeleteVolumeDialog({ volume, onClose }: { volume: Volume; onClose: () => void }) {
  const t = useT();
  const { app, state, provider_id: provider } = volume;
  // The resource's own container always mounts a named volume. An idle one is the copy that a move has left.
  const isResource = volume.kind === "named" && state === "in-use";
  const name = isResource ? app : volume.name;
  const force = state === "idle";
  const inUse = state === "in-use" && !isResource;
  async function remove() {
    const [, component = "", key = ""] = name.split("/");
    const params = { path: { app, component, volume: key }, query: { provider, force } };
    const resource = { path: { resource: app }, query: { keep_data: false } };
    if (isResource) await api.DELETE("/api/v1/resources/{resource}", { params: resource });
    else await api.DELETE("/api/v1/volumes/{app}/{component}/{volume}", { params });
    refreshApp(app);
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("volumes.deleteOf", { name })}
      description={inUse ? undefined : t(force ? "volumes.deleteIdle" : "dataLost")}
      confirmLabel={t("action.delete.label")}
      confirmText={inUse ? undefined : name}
      disabled={inUse}
      cli={["volumes", "rm", name, ...(isResource ? [] : ["--provider", provider, force && "--force"])]}
      onConfirm={remove}
    >
      {inUse && <Alert tone="warning" title={t("volumes.inUse")} />}
    </ConfirmDialog>
  );
}
