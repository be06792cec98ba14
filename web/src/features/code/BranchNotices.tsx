import { useMutation, useQuery } from "@tanstack/react-query";
import { Alert, Button, Problem, toast } from "@/components";
import { describeOutdated, downloadPatch, isOutdated } from "./EditActions";
import { useT } from "./locales";
import { diffQuery, type EditBranch } from "./queries";
import { formatPath } from "./tree";
import type { Drafts } from "./useDrafts";

interface BranchNoticesProps {
  app: string;
  branch: EditBranch;
  /** The commit that is shown. */
  commit?: string;
  drafts: Drafts;
  onOpenEdits: () => void;
}

/** Say how the shown commit, the saved edits and the deployed commit relate, where that needs attention. */
export function BranchNotices({ app, branch, commit, drafts, onOpenEdits }: BranchNoticesProps) {
  const t = useT();
  const download = useMutation({ mutationFn: (at: string) => downloadPatch(app, at), onError: toast.error });
  const { head, deployed } = branch;
  if (head && drafts.parent && drafts.parent !== head) {
    return <NewerEditNotice app={app} parent={drafts.parent} head={head} drafts={drafts} onMoved={onOpenEdits} />;
  }
  if (head && commit && commit !== head) {
    const action = (
      <Button size="sm" onClick={onOpenEdits}>
        {t("openEdits")}
      </Button>
    );
    return <Alert action={action}>{t("otherVersion")}</Alert>;
  }
  if (isOutdated(branch)) return <Alert tone="warning">{`${describeOutdated(t, branch)} ${t("outdatedHint")}`}</Alert>;
  if (!deployed || !branch.deployed_is_edit) return null;
  if (head) return head === deployed ? <Alert>{t("editsDeployed")}</Alert> : null;
  const action = (
    <Button size="sm" loading={download.isPending} onClick={() => download.mutate(deployed)}>
      {t("downloadPatch")}
    </Button>
  );
  return <Alert action={action}>{t("unpushedDeployed")}</Alert>;
}

interface NewerEditNoticeProps {
  app: string;
  parent: string;
  head: string;
  drafts: Drafts;
  onMoved: () => void;
}

function NewerEditNotice({ app, parent, head, drafts, onMoved }: NewerEditNoticeProps) {
  const t = useT();
  const diff = useQuery(diffQuery(app, parent, head));
  if (diff.error) return <Problem error={diff.error} />;
  if (!diff.data) return null;
  const shared = diff.data.files.filter(({ path }) => drafts.files.has(path)).map(({ path }) => formatPath(path));
  const action = (
    <Button
      size="sm"
      onClick={() => {
        drafts.move(head);
        onMoved();
      }}
    >
      {t(shared.length ? "keepMine" : "continueFromEdit")}
    </Button>
  );
  return (
    <Alert tone="warning" title={t("newerEdit")} action={action}>
      {shared.length ? t("sharedFiles", { files: shared.join(", ") }) : t("noSharedFiles")}
    </Alert>
  );
}
