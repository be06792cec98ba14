import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { FileCode, FilePlus, Save } from "lucide-react";
import { useEffect, useMemo, useState } from "react";
import type { Schemas } from "@/api/client";
import { Button, Card, EmptyState, IconButton, LoadingState, QueryState } from "@/components";
import { formatNumber } from "@/lib/format";
import { useDebounced, useQueryParam } from "@/lib/hooks";
import { BranchNotices } from "./BranchNotices";
import { EditActions } from "./EditActions";
import type { FileInfo } from "./FileTree";
import { FileView } from "./FileView";
import { useT } from "./locales";
import { NewFileDialog } from "./NewFileDialog";
import { type EditBranch, filesQuery, isCommit, resolveVersion } from "./queries";
import { SaveDialog } from "./SaveDialog";
import { type Drafts, getDraftStatus } from "./useDrafts";
import { CompareLink, VersionSelect } from "./VersionSelect";
import { Workbench } from "./Workbench";

interface CodeBrowserProps {
  app: string;
  branch: EditBranch;
  drafts: Drafts;
}

/** Browse and edit the files of one version: by default the last edit, or else the deployed commit. */
export function CodeBrowser({ app, branch, drafts }: CodeBrowserProps) {
  const t = useT();
  const [at, setAt] = useQueryParam("at", branch.head ? "edits" : "deployed");
  const [saving, setSaving] = useState(false);
  const chosen = resolveVersion(at, branch);
  // Unsaved changes stay on their commit, whatever is deployed or saved meanwhile.
  const version = drafts.parent ?? chosen;
  const listing = useQuery({ ...filesQuery(app, version), placeholderData: keepPreviousData });
  const commit = isCommit(version) ? version : listing.data?.commit;
  const count = drafts.files.size;

  useEffect(() => {
    const saveOnShortcut = (event: KeyboardEvent) => {
      if (event.key !== "s" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      if (count) setSaving(true);
    };
    window.addEventListener("keydown", saveOnShortcut);
    return () => window.removeEventListener("keydown", saveOnShortcut);
  }, [count]);

  return (
    <>
      <div className="flex flex-wrap items-center gap-2">
        <VersionSelect
          app={app}
          branch={branch}
          label={t("version")}
          value={version === chosen || !isCommit(chosen) ? at : version}
          onChange={setAt}
          disabled={count > 0}
          className="max-sm:flex-1"
        />
        <CompareLink app={app} branch={branch} />
        <div className="ml-auto flex flex-wrap items-center gap-2">
          <EditActions app={app} branch={branch} hasDrafts={count > 0} onDiscarded={() => setAt("edits")} />
          <Button variant={count ? "primary" : "secondary"} disabled={!count} onClick={() => setSaving(true)}>
            <Save />
            {count ? t("saveFiles", { count }) : t("save")}
          </Button>
        </div>
      </div>
      <BranchNotices app={app} branch={branch} commit={commit} drafts={drafts} onOpenEdits={() => setAt("edits")} />
      <QueryState
        query={listing}
        loading={
          <Card>
            <LoadingState rows={8} />
          </Card>
        }
      >
        {(found) => (
          <Files
            app={app}
            commit={commit ?? found.commit}
            listing={found}
            drafts={drafts}
            writable={count > 0 || !branch.head || branch.head === commit}
          />
        )}
      </QueryState>
      {saving && <SaveDialog app={app} drafts={drafts} onClose={() => setSaving(false)} />}
    </>
  );
}

interface FilesProps {
  app: string;
  commit: string;
  listing: Schemas["FileListing"];
  drafts: Drafts;
  writable: boolean;
}

function Files({ app, commit, listing, drafts, writable }: FilesProps) {
  const t = useT();
  const [path, setPath] = useQueryParam("path");
  const filter = useDebounced(useQueryParam("filter")[0]);
  const [creating, setCreating] = useState(false);
  const truncated = listing.files.length < listing.total;
  const search = useQuery({ ...filesQuery(app, commit, filter), enabled: truncated && !!filter });
  const entries = (search.data ?? listing).files;
  // A string, so that a keystroke in the editor does not rebuild the tree.
  const statuses = JSON.stringify([...drafts.files].map(([each, draft]) => [each, getDraftStatus(draft)]));
  const files = useMemo(() => {
    const all = new Map<string, FileInfo>(entries.map((entry) => [entry.path, entry]));
    for (const [each, status] of JSON.parse(statuses) as [string, FileInfo["status"]][]) {
      all.set(each, { kind: all.get(each)?.kind ?? "file", status });
    }
    return all;
  }, [entries, statuses]);
  const summary = [
    truncated
      ? t("someFiles", { shown: formatNumber(entries.length), total: formatNumber(listing.total) })
      : t("fileCount", { count: files.size }),
    listing.unlisted > 0 && t("unlisted", { count: listing.unlisted }),
  ];
  const action = (
    <IconButton label={t("newFile")} disabled={!writable} onClick={() => setCreating(true)}>
      <FilePlus />
    </IconButton>
  );
  const exists = files.has(path) || truncated;

  return (
    <Workbench files={files} selected={path} action={action} summary={summary.filter(Boolean).join(" · ")}>
      {path && exists ? (
        <FileView key={path} app={app} commit={commit} path={path} drafts={drafts} writable={writable} />
      ) : (
        <EmptyState
          icon={FileCode}
          title={t(path ? "missingFile" : "selectFile")}
          description={t("selectFileHint")}
          action={
            path && (
              <Button className="md:hidden" onClick={() => setPath("")}>
                {t("backToFiles")}
              </Button>
            )
          }
        />
      )}
      {creating && (
        <NewFileDialog
          directory={path.slice(0, path.lastIndexOf("/") + 1)}
          existing={files}
          onClose={() => setCreating(false)}
          onCreate={(created) => {
            drafts.change(commit, created, { original: null, text: "" });
            setPath(created);
          }}
        />
      )}
    </Workbench>
  );
}
