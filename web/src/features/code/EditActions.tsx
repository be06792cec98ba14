import { useMutation, useQueryClient } from "@tanstack/react-query";
import { Download, Rocket, Trash2 } from "lucide-react";
import { useState } from "react";
import { api, unwrap } from "@/api/client";
import { Alert, Badge, Button, ConfirmDialog, IconButton, RelativeTime, toast } from "@/components";
import { useFollowRun } from "@/features/deployments/follow";
import { formatCommit } from "@/lib/format";
import { useT } from "./locales";
import { branchQuery, type EditBranch } from "./queries";

interface EditActionsProps {
  app: string;
  branch: EditBranch;
  hasDrafts: boolean;
  onDiscarded: () => void;
}

/** Offer to download, discard and deploy the saved edits, if there are any. */
export function EditActions({ app, branch, hasDrafts, onDiscarded }: EditActionsProps) {
  const t = useT();
  const client = useQueryClient();
  const followRun = useFollowRun();
  // The dialog acts on the edits that it showed when it opened.
  const [dialog, setDialog] = useState<{ action: "deploy" | "discard"; shown: EditBranch } | null>(null);
  const download = useMutation({ mutationFn: (commit: string) => downloadPatch(app, commit), onError: toast.error });
  const { head } = branch;
  if (!head) return null;
  const shown = dialog?.shown ?? branch;
  const commit = shown.head ?? head;
  const params = { path: { app } };

  async function deploy() {
    followRun(await unwrap(api.POST("/api/v1/apps/{app}/deploy", { params, body: { fetch: false, commit } })));
  }

  async function discard() {
    await api.DELETE("/api/v1/apps/{app}/edits", { params: { ...params, query: { head: commit } } });
    onDiscarded();
    await client.invalidateQueries({ queryKey: branchQuery(app).queryKey });
  }

  return (
    <>
      <IconButton
        label={t("discard")}
        disabled={hasDrafts}
        onClick={() => setDialog({ action: "discard", shown: branch })}
      >
        <Trash2 />
      </IconButton>
      <Button aria-label={t("downloadPatch")} loading={download.isPending} onClick={() => download.mutate(head)}>
        <Download />
        <span className="max-sm:hidden">{t("downloadPatch")}</span>
      </Button>
      {head !== branch.deployed && (
        <Button
          variant={hasDrafts ? "secondary" : "primary"}
          disabled={hasDrafts}
          onClick={() => setDialog({ action: "deploy", shown: branch })}
        >
          <Rocket />
          {t("deployEdits")}
        </Button>
      )}
      <ConfirmDialog
        open={dialog?.action === "deploy"}
        size="md"
        onOpenChange={() => setDialog(null)}
        title={t("deployTitle")}
        description={t("deployHint")}
        confirmLabel={t("deploy")}
        onConfirm={deploy}
        cli={["apps", "code", "deploy", app]}
      >
        <CommitList branch={shown} />
        {isOutdated(shown) && <Alert tone="warning">{describeOutdated(t, shown)}</Alert>}
      </ConfirmDialog>
      <ConfirmDialog
        open={dialog?.action === "discard"}
        size="md"
        onOpenChange={() => setDialog(null)}
        title={t("discardTitle")}
        description={t("discardHint")}
        confirmLabel={t("discard")}
        destructive
        onConfirm={discard}
        cli={["apps", "code", "reset", app]}
      >
        <CommitList branch={shown} />
      </ConfirmDialog>
    </>
  );
}

/** Return whether the latest import is another commit than the one below the edits. */
export function isOutdated({ head, base, latest, commits }: EditBranch): boolean {
  return !!head && latest !== base && !commits.some(({ commit }) => commit === latest);
}

/** Say which commits differ when the edits are outdated. */
export function describeOutdated(t: ReturnType<typeof useT>, { base, latest }: EditBranch): string {
  return t("outdated", { base: formatCommit(base ?? ""), latest: formatCommit(latest ?? "") });
}

/** Download the edits up to a commit as a patch file. */
export async function downloadPatch(app: string, at: string): Promise<void> {
  const params = { path: { app }, query: { at } };
  const patch = await unwrap(api.GET("/api/v1/apps/{app}/edits/patch", { params, parseAs: "blob" }));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(patch);
  link.download = `${app}-${formatCommit(at)}.patch`;
  link.click();
  URL.revokeObjectURL(link.href);
}

function CommitList({ branch }: { branch: EditBranch }) {
  const t = useT();
  return (
    <ul className="divide-y rounded-md border">
      {branch.commits.map(({ commit, message, author, time }) => (
        <li key={commit} className="flex items-center gap-3 px-3 py-2">
          <div className="min-w-0 flex-1">
            <p className="wrap-anywhere">{message}</p>
            <p className="text-xs text-muted">
              {author} · <RelativeTime time={time} />
            </p>
          </div>
          {commit === branch.deployed && <Badge tone="success">{t("deployed")}</Badge>}
          <code className="text-xs text-muted">{formatCommit(commit)}</code>
        </li>
      ))}
    </ul>
  );
}
