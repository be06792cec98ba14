import { useQuery } from "@tanstack/react-query";
import { Binary, FolderGit2, Trash2, Undo2 } from "lucide-react";
import { useState } from "react";
import { Badge, ConfirmDialog, EmptyState, IconButton, QueryState } from "@/components";
import { formatBytes } from "@/lib/format";
import { TextEditor } from "./editors";
import { restoreText } from "./lineEndings";
import { useT } from "./locales";
import { fileQuery } from "./queries";
import { formatPath } from "./tree";
import type { Drafts } from "./useDrafts";
import { FilePanel } from "./Workbench";

interface FileViewProps {
  app: string;
  commit: string;
  path: string;
  drafts: Drafts;
  /** Whether a commit can be made on top of `commit`. */
  writable: boolean;
}

/** Show one file, and record what the user changes in it. */
export function FileView({ app, commit, path, drafts, writable }: FileViewProps) {
  const t = useT();
  const [reverting, setReverting] = useState(false);
  const draft = drafts.files.get(path);
  const query = useQuery({ ...fileQuery(app, commit, path), enabled: !draft });
  const file = query.data;
  const original = draft ? draft.original : (file?.text ?? null);
  const text = draft ? draft.text : original;
  const editable = !!draft || (writable && file?.read_only === null);
  const change = (next: string | null) => drafts.change(commit, path, { original, text: next });
  const reason = draft ? null : file?.read_only;

  const details = (
    <>
      {draft && <Badge tone="warning">{t("unsaved")}</Badge>}
      {file && !editable && <Badge className="mr-2">{t("readOnly")}</Badge>}
      {draft && (
        <IconButton label={t("revert")} onClick={() => setReverting(true)}>
          <Undo2 />
        </IconButton>
      )}
      {editable && !draft && (
        <IconButton label={t("deleteFile")} onClick={() => change(null)}>
          <Trash2 />
        </IconButton>
      )}
    </>
  );
  const facts = [
    file && file.kind !== "submodule" && formatBytes(file.size_bytes),
    text?.includes("\r\n") && "CRLF",
    file?.kind === "executable" && t("executable"),
    editable && text !== null && t("keyboardHint"),
  ];
  const hasNotice = reason && reason !== "binary" && reason !== "submodule";

  return (
    <FilePanel
      path={path}
      details={details}
      notice={hasNotice && t(`reasons.${reason}`)}
      footer={facts.filter(Boolean).join(" · ")}
    >
      {text !== null && reason !== "submodule" ? (
        <TextEditor
          path={path}
          text={text}
          label={t("editorLabel", { path: formatPath(path) })}
          onChange={editable ? (edited) => change(restoreText(edited, original ?? "")) : undefined}
        />
      ) : draft ? (
        <EmptyState icon={Trash2} title={t("deletedTitle")} description={t("deletedHint")} className="h-full" />
      ) : (
        <QueryState query={query}>
          {({ kind, text }) => (
            <EmptyState
              icon={kind === "submodule" ? FolderGit2 : Binary}
              title={t(kind === "submodule" ? "reasons.submodule" : "reasons.binary")}
              description={text && <code className="wrap-anywhere">{text}</code>}
              className="h-full"
            />
          )}
        </QueryState>
      )}
      <ConfirmDialog
        open={reverting}
        onOpenChange={setReverting}
        title={t("revertTitle", { path: formatPath(path) })}
        confirmLabel={t("revert")}
        destructive
        onConfirm={() => drafts.change(commit, path, null)}
      />
    </FilePanel>
  );
}
