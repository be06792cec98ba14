import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { ConfirmDialog, Field, Input, toast } from "@/components";
import { formatCommit } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { StatusMark } from "./FileTree";
import { useT } from "./locales";
import { branchQuery, fileQuery, filesQuery } from "./queries";
import { formatPath } from "./tree";
import { type Drafts, getDraftStatus } from "./useDrafts";

/** Ask for a message, and save all unsaved changes as one commit. If that fails, they are kept. */
export function SaveDialog({ app, drafts, onClose }: { app: string; drafts: Drafts; onClose: () => void }) {
  const t = useT();
  const client = useQueryClient();
  const [open] = useQueryParam("path");
  const [, setAt] = useQueryParam("at");
  const [typed, setTyped] = useState("");
  const files = [...drafts.files].map(([path, draft]) => ({ path, text: draft.text, status: getDraftStatus(draft) }));
  const parent = drafts.parent ?? "";
  const suggestion = `Update ${files.map(({ path }) => path.split("/").pop()).join(", ")}`.slice(0, 200);
  const message = typed.trim() || suggestion;

  async function save() {
    const body = { parent, message, files: files.map(({ path, text }) => ({ path, text })) };
    const { commit } = await unwrap(api.POST("/api/v1/apps/{app}/edits", { params: { path: { app } }, body }));
    // With the new commit in the cache, the editor stays open and keeps its cursor.
    const remains = drafts.files.get(open)?.text != null || client.getQueryData(fileQuery(app, parent, open).queryKey);
    const deleted = drafts.files.get(open)?.text === null;
    await Promise.all([
      client.invalidateQueries({ queryKey: branchQuery(app).queryKey }),
      client.prefetchQuery(filesQuery(app, commit)),
      remains && !deleted && client.prefetchQuery(fileQuery(app, commit, open)),
    ]);
    setAt("");
    drafts.clear();
    toast.success(t("saved", { commit: formatCommit(commit) }), t("savedHint"));
  }

  const options = files.flatMap(({ path, text }) => (text === null ? [`--remove-file=${path}`] : []));
  const paths = files.flatMap(({ path, text }) => (text === null ? [] : [path]));
  const separator = paths.some((path) => path.startsWith("-")) && "--";
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("saveTitle")}
      description={t("saveHint")}
      confirmLabel={t("save")}
      onConfirm={save}
      cli={[
        "apps",
        "code",
        "save",
        "-a",
        app,
        "--message",
        message,
        "--parent",
        parent,
        ...options,
        separator,
        ...paths,
      ]}
    >
      <Field label={t("message")}>
        <Input
          maxLength={200}
          placeholder={suggestion}
          value={typed}
          onChange={(event) => setTyped(event.target.value)}
        />
      </Field>
      <ul aria-label={t("files")} className="divide-y rounded-md border">
        {files.map(({ path, status }) => (
          <li key={path} className="flex items-center gap-3 px-3 py-1.5">
            <StatusMark status={status} />
            <span className="font-mono text-xs wrap-anywhere">{formatPath(path)}</span>
          </li>
        ))}
      </ul>
    </ConfirmDialog>
  );
}
