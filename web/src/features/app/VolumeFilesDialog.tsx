import { useMutation, useQuery } from "@tanstack/react-query";
import { ArrowUp, Download } from "lucide-react";
import { useState } from "react";
import { fetchWithToken, type Schemas, withQuery } from "@/api/client";
import { Dialog, EmptyState, ErrorState, IconButton, QueryState, Table, Td, Th, toast } from "@/components";
import { saveFile } from "@/lib/download";
import { formatBytes } from "@/lib/format";
import { useT } from "./locales";

/** Browse the directories of a volume, and download and upload single files. */
export function VolumeFilesDialog({ volume, onClose }: { volume: Schemas["VolumeView"]; onClose: () => void }) {
  const t = useT();
  const [names, setNames] = useState<string[]>([]);
  const name = volume.short_name || volume.name;
  const route = volume.project ? `/api/v1/tasks/${volume.component}/volume` : `/api/v1/volumes/${volume.name}`;
  const locate = (file: string) => withQuery(`${route}/content`, { path: [...names, file].join("/") });
  // Each listing starts a helper, so it is not repeated by itself.
  const query = useQuery({
    queryKey: ["volume-files", route, names],
    queryFn: async (): Promise<Schemas["VolumeFileList"]> =>
      (await fetchWithToken(withQuery(`${route}/files`, { path: names.join("/") }))).json(),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    refetchInterval: false,
    retry: false,
  });
  const download = useMutation({
    mutationFn: async (file: string) => saveFile(file, await (await fetchWithToken(locate(file))).blob()),
    onError: toast.error,
  });
  const upload = useMutation({
    async mutationFn(files: readonly File[]) {
      const headers = { "Content-Type": "application/octet-stream" };
      for (const file of files) await fetchWithToken(locate(file.name), { method: "PUT", headers, body: file });
    },
    onSettled: () => query.refetch(),
  });
  return (
    <Dialog
      open
      size="lg"
      onOpenChange={onClose}
      title={t("volumes.filesOf", { name })}
      description={t("volumes.filesHint")}
    >
      <div className="flex items-center gap-2">
        <IconButton
          size="sm"
          label={t("volumes.parent")}
          disabled={!names.length}
          onClick={() => setNames(names.slice(0, -1))}
        >
          <ArrowUp />
        </IconButton>
        <span className="font-mono text-xs break-all">/{names.join("/")}</span>
      </div>
      <QueryState query={query}>
        {({ files, count }) =>
          count === 0 ? (
            <EmptyState className="py-5" title={t("volumes.noFiles")} />
          ) : (
            <>
              <Table label={t("volumes.filesOf", { name })}>
                <thead>
                  <tr>
                    <Th>{t("name")}</Th>
                    <Th>{t("volumes.size")}</Th>
                    <Th className="text-right">{t("actions")}</Th>
                  </tr>
                </thead>
                <tbody>
                  {files.map((file) => (
                    <tr key={file.name}>
                      <Td className="font-mono text-xs break-all">
                        {file.type === "directory" ? (
                          <button type="button" className="link" onClick={() => setNames([...names, file.name])}>
                            {file.name}/
                          </button>
                        ) : (
                          file.name
                        )}
                      </Td>
                      <Td>{file.type === "file" ? formatBytes(file.size_bytes) : "—"}</Td>
                      <Td className="text-right">
                        {(file.type === "file" || file.type === "symlink") && (
                          <IconButton
                            size="sm"
                            label={t("volumes.download", { name: file.name })}
                            disabled={download.isPending}
                            onClick={() => download.mutate(file.name)}
                          >
                            <Download />
                          </IconButton>
                        )}
                      </Td>
                    </tr>
                  ))}
                </tbody>
              </Table>
              {count > files.length && (
                <p className="text-muted">{t("volumes.firstFiles", { shown: files.length, total: count })}</p>
              )}
            </>
          )
        }
      </QueryState>
      <label className="flex flex-col gap-1">
        {t(upload.isPending ? "volumes.uploading" : "volumes.upload")}
        <input
          type="file"
          multiple
          disabled={upload.isPending}
          onChange={({ target }) => {
            upload.mutate([...(target.files ?? [])]);
            target.value = "";
          }}
        />
      </label>
      {upload.error && <ErrorState error={upload.error} />}
    </Dialog>
  );
}
