import { useMutation, useQuery } from "@tanstack/react-query";
import { Download, Trash2 } from "lucide-react";
import { useState } from "react";
import { useNavigate } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  ConfirmDialog,
  ErrorState,
  IconButton,
  RelativeTime,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { saveFile } from "@/lib/download";
import { formatBytes } from "@/lib/format";
import { getRunPath } from "../deployments/follow";
import { useT } from "./locales";
import { refreshApp } from "./queries";

type SavedFiles = Schemas["SavedFiles"];

/** List the saved files of an application, or only those that one deployment saved. Shows nothing without any. */
export function SavedFilesCard({ app, deployment }: { app: string; deployment?: string }) {
  const t = useT();
  const query = useQuery({
    queryKey: ["app", app, "saved-files"],
    queryFn: () => unwrap(api.GET("/api/v1/saved-files", { params: { query: { app } } })),
  });
  if (query.error) return <ErrorState error={query.error} onRetry={query.refetch} />;
  const rows = query.data?.saved_files.filter((each) => !deployment || each.deployment_id === deployment) ?? [];
  if (!rows.length) return null;
  return (
    <Card>
      <CardHeader title={t("savedFiles.title")} description={t("savedFiles.description")} />
      <Table stacked label={t("savedFiles.title")}>
        <thead>
          <tr>
            <Th>{t("component")}</Th>
            <Th>{t("savedFiles.directories")}</Th>
            <Th>{t("volumes.size")}</Th>
            <Th>{t("state")}</Th>
            <Th>{t("savedFiles.expires")}</Th>
            <Th className="text-right">{t("actions")}</Th>
          </tr>
        </thead>
        <tbody>
          {rows.map((saved) => (
            <SavedFilesRow key={saved.id} saved={saved} />
          ))}
        </tbody>
      </Table>
    </Card>
  );
}

function SavedFilesRow({ saved }: { saved: SavedFiles }) {
  const t = useT();
  const navigate = useNavigate();
  const [dialog, setDialog] = useState<"create" | "delete">();
  const { app, component, id } = saved;
  const params = { path: { app, files_id: id } };
  const directories = saved.directories.filter((each) => each !== "/");
  const isRestored = saved.restored.length > 0 && saved.restored.length === saved.directories.length;
  const download = useMutation({
    mutationFn: () => unwrap(api.GET("/api/v1/saved-files/{app}/{files_id}", { params, parseAs: "blob" })),
    onSuccess: (archive) => saveFile(`${app}-${id}.tar`, archive),
    onError: toast.error,
  });
  async function create() {
    const body = { component, directories };
    await navigate(getRunPath(await unwrap(api.POST("/api/v1/volumes/{app}", { params: { path: { app } }, body }))));
  }
  async function remove() {
    await api.DELETE("/api/v1/saved-files/{app}/{files_id}", { params });
    refreshApp(app);
  }
  return (
    <tr>
      <Td title={saved.instance}>{component}</Td>
      <Td className="font-mono text-xs break-all">{saved.directories.join(", ") || "—"}</Td>
      <Td>{formatBytes(saved.size_bytes)}</Td>
      <Td>
        <Badge tone={isRestored ? "success" : "warning"}>
          {t(`savedFiles.${isRestored ? "restored" : saved.storage === "container" ? "container" : "archive"}`)}
        </Badge>
      </Td>
      <Td>
        <RelativeTime time={saved.expires_at} />
      </Td>
      <Td data-actions>
        <div className="flex items-center justify-end gap-1">
          {directories.length > 0 && !isRestored && (
            <Can action="app.deploy">
              <Button size="sm" onClick={() => setDialog("create")}>
                {t("savedFiles.create")}
              </Button>
            </Can>
          )}
          <Can action="app.exec">
            <IconButton size="sm" label={t("savedFiles.download")} onClick={() => download.mutate()}>
              <Download />
            </IconButton>
          </Can>
          <Can action="volume.delete">
            <IconButton size="sm" label={t("savedFiles.delete")} onClick={() => setDialog("delete")}>
              <Trash2 />
            </IconButton>
          </Can>
        </div>
        {dialog === "create" && (
          <ConfirmDialog
            open
            onOpenChange={() => setDialog(undefined)}
            title={t("savedFiles.create")}
            description={t("savedFiles.createEffect", { component, directories: directories.join(", ") })}
            confirmLabel={t("savedFiles.create")}
            cli={["volumes", "create", "-a", app, component, ...directories]}
            onConfirm={create}
          />
        )}
        {dialog === "delete" && (
          <ConfirmDialog
            open
            destructive
            onOpenChange={() => setDialog(undefined)}
            title={t("savedFiles.delete")}
            description={t("dataLost")}
            confirmLabel={t("action.delete.label")}
            cli={["volumes", "files", "rm", "-a", app, id]}
            onConfirm={remove}
          />
        )}
      </Td>
    </tr>
  );
}

/** Offer to repeat a change that was refused because its instances have written too much to save. */
export function KeepContainersPrompt({ app, cause }: { app: string; cause: Schemas["Deployment"]["cause"] }) {
  const t = useT();
  const navigate = useNavigate();
  const repeat = useMutation({
    mutationFn() {
      const [path, query] = [{ app }, { keep_containers: true }];
      if (cause === "stop") return unwrap(api.POST("/api/v1/apps/{app}/stop", { params: { path, query } }));
      if (cause === "delete") return unwrap(api.DELETE("/api/v1/apps/{app}", { params: { path, query } }));
      return unwrap(api.POST("/api/v1/apps/{app}/retry", { params: { path }, body: { ...query, fetch: false } }));
    },
    onSuccess: (run) => navigate(cause === "delete" ? "/apps" : getRunPath(run)),
    onError: toast.error,
  });
  const action = (
    <Can action={cause === "delete" ? "app.delete" : "app.deploy"}>
      <Button size="sm" loading={repeat.isPending} onClick={() => repeat.mutate()}>
        {t("savedFiles.continue")}
      </Button>
    </Can>
  );
  return <Alert tone="warning" title={t("savedFiles.tooLarge")} action={action} />;
}
