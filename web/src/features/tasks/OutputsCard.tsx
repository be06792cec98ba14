import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Download, File, RotateCw } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Alert,
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  IconButton,
  Problem,
  QueryState,
  toast,
} from "@/components";
import { saveFile } from "@/lib/download";
import { formatBytes } from "@/lib/format";
import { useT } from "./locales";
import { selectTask, taskQuery } from "./queries";
import type { Task } from "./tasks";

const ROWS = 10;

/** Show the files that a task has written, to download singly or as an archive. */
export function OutputsCard({ task }: { task: Task }) {
  const t = useT();
  // The routes select the same attempt by default.
  const attempts = task.finished_at ? task.attempts.filter((each) => each.outputs) : [];
  const shown =
    attempts.findLast(
      (each) => each.outcome === "succeeded" || each.outputs?.is_retained || each.outputs?.file_count,
    ) ?? attempts.at(-1);
  const outputs = shown?.outputs;
  const download = useDownload(task.id, "");
  const hasFiles = !!outputs?.file_count;
  const actions = hasFiles && (
    <>
      <CopyCliCommand compact args={["tasks", "download", task.id]} />
      <Button size="sm" loading={download.isPending} onClick={() => download.mutate()}>
        <Download />
        {t("outputs.downloadAll")}
      </Button>
    </>
  );
  return (
    <Card role="region" aria-label={t("outputs.title")}>
      <CardHeader
        title={t("outputs.title")}
        description={
          hasFiles && t("outputs.total", { count: outputs.file_count, size: formatBytes(outputs.size_bytes) })
        }
        actions={outputs?.is_retained ? <CollectButton task={task} /> : actions}
      />
      {outputs?.is_collecting && <Alert title={task.message} className="m-4" />}
      {outputs?.error && !outputs.is_collecting && <Problem error={outputs.error} className="m-4" />}
      {attempts.map(
        (each) =>
          each !== shown &&
          each.outputs?.error && <Problem key={each.number} error={each.outputs.error} className="m-4" />,
      )}
      {hasFiles && <FileList id={task.id} />}
      {!hasFiles && !outputs?.error && (
        <EmptyState title={t(task.finished_at ? "outputs.none" : "outputs.pending")} className="py-6" />
      )}
      {!!outputs?.skipped_count && (
        <Alert tone="warning" title={t("outputs.skipped", { count: outputs.skipped_count })} className="m-4">
          {outputs.skipped.join(", ")}
        </Alert>
      )}
    </Card>
  );
}

/** Offer to repeat the collection of outputs that are still in the task's instance. */
function CollectButton({ task }: { task: Task }) {
  const t = useT();
  const client = useQueryClient();
  const collect = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/tasks/{task_id}/collect", selectTask(task.id))),
    onSuccess: () => client.invalidateQueries({ queryKey: taskQuery(task.id).queryKey }),
    onError: toast.error,
  });
  return (
    <Can action="task.manage" project={task.project}>
      <CopyCliCommand compact args={["tasks", "download", task.id]} />
      <Button size="sm" loading={collect.isPending} onClick={() => collect.mutate()}>
        <RotateCw />
        {t("outputs.collect")}
      </Button>
    </Can>
  );
}

function FileList({ id }: { id: string }) {
  const t = useT();
  const [limit, setLimit] = useState(ROWS);
  const query = useQuery({
    queryKey: ["task-files", id],
    queryFn: async () =>
      (await unwrap(api.GET("/api/v1/tasks/{task_id}/files", selectTask(id)))).files.filter(
        ({ type }) => type === "file",
      ),
  });
  return (
    <QueryState query={query}>
      {(files) => (
        <>
          <ul className="divide-y">
            {files.slice(0, limit).map(({ path, size_bytes }) => (
              <FileRow key={path} id={id} path={path} size={size_bytes} />
            ))}
          </ul>
          {files.length > limit && (
            <div className="flex justify-center border-t px-4 py-2">
              <Button size="sm" onClick={() => setLimit(limit + 10 * ROWS)}>
                {t("showMore", { count: files.length - limit })}
              </Button>
            </div>
          )}
        </>
      )}
    </QueryState>
  );
}

function FileRow({ id, path, size }: { id: string; path: string; size: number }) {
  const t = useT();
  const download = useDownload(id, path);
  return (
    <li className="flex items-center gap-2 py-1.5 pr-3 pl-4">
      <File className="size-4 shrink-0 text-muted" />
      <code className="min-w-0 flex-1 text-[13px] wrap-anywhere">{path}</code>
      <span className="shrink-0 text-xs text-muted tabular-nums">{formatBytes(size)}</span>
      <IconButton
        size="sm"
        label={t("outputs.download", { name: path })}
        loading={download.isPending}
        onClick={() => download.mutate()}
      >
        <Download />
      </IconButton>
    </li>
  );
}

/** Return a mutation that saves one file, or the archive if `path` is empty. A plain link could not send the token. */
function useDownload(id: string, path: string) {
  return useMutation({
    async mutationFn() {
      const params = { path: { task_id: id }, query: { path } };
      const data = await unwrap(api.GET("/api/v1/tasks/{task_id}/download", { params, parseAs: "blob" }));
      saveFile(path.split("/").at(-1) || `${id}-outputs.tar`, data);
    },
    onError: toast.error,
  });
}
