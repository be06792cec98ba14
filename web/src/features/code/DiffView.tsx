import { useQuery } from "@tanstack/react-query";
import { ArrowLeft, ArrowRightLeft, Binary, Equal } from "lucide-react";
import { useMemo } from "react";
import { Link, useSearchParams } from "react-router";
import type { Schemas } from "@/api/client";
import {
  Button,
  Card,
  CopyCliCommand,
  EmptyState,
  ErrorState,
  IconButton,
  LoadingState,
  QueryState,
} from "@/components";
import { formatCommit, formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { DiffEditor } from "./editors";
import type { FileInfo } from "./FileTree";
import { normalizeText } from "./lineEndings";
import { useT } from "./locales";
import { diffQuery, type EditBranch, fileQuery, resolveVersion } from "./queries";
import { VersionSelect } from "./VersionSelect";
import { FilePanel, Workbench } from "./Workbench";

type Diff = Schemas["CommitDiff"];
type Difference = Schemas["FileDifference"];

/** Compare the versions that the parameters `from` and `to` name. */
export function DiffView({ app, branch }: { app: string; branch: EditBranch }) {
  const t = useT();
  const [params, setParams] = useSearchParams();
  const from = params.get("from") || "deployed";
  const to = params.get("to") || "deployed";
  const query = useQuery(diffQuery(app, resolveVersion(from, branch), resolveVersion(to, branch)));
  const compare = (from: string, to: string) => setParams({ from, to }, { replace: true, preventScrollReset: true });
  const shared = { app, branch, className: "max-sm:flex-1" };
  return (
    <>
      <div className="flex flex-wrap items-center gap-2">
        <div className="flex items-center gap-1 max-sm:w-full">
          <VersionSelect {...shared} label={t("from")} value={from} onChange={(next) => compare(next, to)} />
          <IconButton label={t("swap")} onClick={() => compare(to, from)}>
            <ArrowRightLeft />
          </IconButton>
          <VersionSelect {...shared} label={t("to")} value={to} onChange={(next) => compare(from, next)} />
        </div>
        <CopyCliCommand args={["apps", "code", "diff", "-a", app, from, to]} className="ml-auto" />
        <Button asChild>
          <Link to=".">
            <ArrowLeft />
            {t("browse")}
          </Link>
        </Button>
      </div>
      <QueryState
        query={query}
        loading={
          <Card>
            <LoadingState rows={8} />
          </Card>
        }
      >
        {(diff) => <ChangedFiles app={app} diff={diff} />}
      </QueryState>
    </>
  );
}

function ChangedFiles({ app, diff }: { app: string; diff: Diff }) {
  const t = useT();
  const [path] = useQueryParam("path");
  const files = useMemo(
    () =>
      new Map<string, FileInfo>(
        diff.files.map((file) => [file.path, { kind: file.new_kind ?? file.old_kind ?? "file", status: file.status }]),
      ),
    [diff],
  );
  const selected = diff.files.find((file) => file.path === path) ?? diff.files[0];
  if (!selected) {
    return (
      <Card>
        <EmptyState icon={Equal} title={t("identical")} description={t("identicalHint")} className="py-20" />
      </Card>
    );
  }
  const sum = (field: "additions" | "deletions") => diff.files.reduce((total, file) => total + (file[field] ?? 0), 0);
  const summary =
    diff.files.length < diff.total ? (
      t("someChanges", { shown: formatNumber(diff.files.length), total: formatNumber(diff.total) })
    ) : (
      <span className="flex justify-between">
        {t("changedFiles", { count: diff.total })}
        <LineCounts additions={sum("additions")} deletions={sum("deletions")} />
      </span>
    );
  return (
    <Workbench files={files} selected={selected.path} expandAll summary={summary}>
      <FileDiff key={selected.path} app={app} diff={diff} file={selected} />
    </Workbench>
  );
}

function FileDiff({ app, diff, file }: { app: string; diff: Diff; file: Difference }) {
  const t = useT();
  const { path, old_kind, new_kind, additions, deletions } = file;
  const isText = additions !== null && deletions !== null;
  const old = useQuery({ ...fileQuery(app, diff.from_commit, path), enabled: isText && !!old_kind });
  const current = useQuery({ ...fileQuery(app, diff.to_commit, path), enabled: isText && !!new_kind });
  const before = old_kind ? old.data?.text : "";
  const after = new_kind ? current.data?.text : "";
  const failed = [old, current].find((query) => query.error);
  const loaded = before !== undefined && after !== undefined;
  const notices = [
    old_kind && new_kind && old_kind !== new_kind && t("kindChanged", { from: t(old_kind), to: t(new_kind) }),
    before && after && before !== after && normalizeText(before) === normalizeText(after) && t("endingsChanged"),
  ];
  const [from, to] = [formatCommit(diff.from_commit), formatCommit(diff.to_commit)];
  return (
    <FilePanel
      path={path}
      details={isText && <LineCounts additions={additions} deletions={deletions} className="mr-2" />}
      notice={notices.filter(Boolean).join(" ")}
      footer={`${t(file.status)} · ${from} → ${to}`}
    >
      {!isText || before === null || after === null ? (
        <EmptyState icon={Binary} title={t("noTextDiff")} description={t("noTextDiffHint")} className="h-full" />
      ) : failed ? (
        <ErrorState error={failed.error} onRetry={failed.refetch} className="m-4" />
      ) : loaded ? (
        <DiffEditor
          path={path}
          before={before}
          after={after}
          beforeLabel={t("textAt", { commit: from })}
          afterLabel={t("textAt", { commit: to })}
        />
      ) : (
        <LoadingState rows={6} />
      )}
    </FilePanel>
  );
}

function LineCounts({ additions, deletions, className }: { additions: number; deletions: number; className?: string }) {
  return (
    <span className={className}>
      <span className="font-mono text-xs text-success">+{formatNumber(additions)}</span>{" "}
      <span className="font-mono text-xs text-danger">−{formatNumber(deletions)}</span>
    </span>
  );
}
