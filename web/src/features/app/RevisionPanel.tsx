import { useQuery } from "@tanstack/react-query";
import { FileDiff, GitCommitHorizontal, Undo2 } from "lucide-react";
import { useState } from "react";
import { Link, useNavigate, useSearchParams } from "react-router";
import { Can } from "@/access";
import { api, type Schemas, unwrap, withQuery } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  Checkbox,
  ConfirmDialog,
  EmptyState,
  QueryState,
  RelativeTime,
  Select,
  SidePanel,
  toast,
} from "@/components";
import { formatCommit } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { getFailedDeployment, isChanging } from "./lifecycle";
import { useT } from "./locales";
import { type App, refreshApp, useApp } from "./queries";
import { RevisionChanges } from "./RevisionChanges";

type Revision = Pick<Schemas["RevisionView"], "number" | "commit" | "created_at" | "runs" | "has_run">;

/** List an application's revisions, compare two, and roll back. `?revision=N` selects one, or else the latest. */
export function RevisionPanel() {
  const t = useT();
  const app = useApp();
  const query = useQuery({
    queryKey: ["app", app.name, "revisions"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/revisions", { params: { path: { app: app.name } } })),
  });
  const [params, setParams] = useSearchParams();
  const chosen = params.get("revision");
  const close = () =>
    setParams(
      [...params].filter(([name]) => name !== "revision" && name !== "since"),
      { replace: true },
    );
  return (
    <SidePanel title={t("revisions.title")} onClose={close}>
      <QueryState query={query}>
        {({ revisions }) => {
          const selected = revisions.find(({ number }) => number === Number(chosen)) ?? revisions[0];
          if (!selected) {
            return (
              <Card>
                <EmptyState
                  icon={GitCommitHorizontal}
                  title={t("revisions.empty")}
                  description={t("revisions.emptyHint")}
                />
              </Card>
            );
          }
          return (
            <div className="flex flex-col gap-4">
              <RevisionList revisions={revisions} selected={selected} />
              <Comparison app={app} revisions={revisions} selected={selected} />
            </div>
          );
        }}
      </QueryState>
    </SidePanel>
  );
}

function RevisionList({ revisions, selected }: { revisions: readonly Revision[]; selected: Revision }) {
  const t = useT();
  return (
    <Card className="overflow-hidden">
      <ul aria-label={t("revisions.title")} className="max-h-60 divide-y overflow-y-auto">
        {revisions.map((revision) => (
          <li key={revision.number}>
            <Link
              replace
              preventScrollReset
              to={`?revision=${revision.number}`}
              aria-current={revision === selected}
              className="flex flex-col gap-1 px-4 py-2.5 -outline-offset-2 hover:bg-subtle/50 aria-[current=true]:bg-subtle/60 aria-[current=true]:shadow-[inset_2px_0_var(--color-accent)]"
            >
              <span className="flex items-center justify-between gap-2">
                <span className="font-semibold">r{revision.number}</span>{" "}
                <Badge tone={revision.runs ? "success" : revision.has_run ? "neutral" : "warning"}>
                  {t(
                    revision.runs
                      ? "revisions.current"
                      : revision.has_run
                        ? "revisions.deployed"
                        : "revisions.unreleased",
                  )}
                </Badge>
              </span>
              <span className="flex justify-between gap-2 text-xs text-muted">
                <code>{formatCommit(revision.commit)}</code>
                <RelativeTime time={revision.created_at} />
              </span>
            </Link>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Comparison({ app, revisions, selected }: { app: App; revisions: readonly Revision[]; selected: Revision }) {
  const t = useT();
  const [since, setSince] = useQueryParam("since");
  const [target, setTarget] = useState<Revision>();
  const others = revisions.filter((each) => each !== selected);
  const base =
    others.find(({ number }) => number === Number(since)) ?? others.find(({ number }) => number < selected.number);
  // A failed deployment that was not rolled back has left the running revision incomplete.
  const incomplete = getFailedDeployment(app)?.status === "failed";
  const offered = [selected, base].find((each) => each?.has_run && (!each.runs || incomplete));
  const actions = (
    <>
      {others.length > 0 && (
        <Select
          aria-label={t("revisions.compareWith")}
          value={base?.number ?? ""}
          onChange={(event) => setSince(event.target.value)}
        >
          {!base && <option value="">{t("revisions.compareWith")}</option>}
          {others.map(({ number }) => (
            <option key={number} value={number}>{`${t("revisions.compareWith")} r${number}`}</option>
          ))}
        </Select>
      )}
      {base && base.commit !== selected.commit && (
        <Can action="code.read">
          <Button asChild>
            <Link to={withQuery(`/apps/${app.name}/code`, { from: base.commit, to: selected.commit })}>
              <FileDiff />
              {t("revisions.codeDiff")}
            </Link>
          </Button>
        </Can>
      )}
      {offered && (
        <Can action="app.deploy">
          <Button disabled={isChanging(app)} onClick={() => setTarget(offered)}>
            <Undo2 />
            {t("revisions.rollback", { number: offered.number })}
          </Button>
        </Can>
      )}
    </>
  );
  return (
    <Card>
      <CardHeader title={t("revisions.changesIn", { number: selected.number })} actions={actions} />
      {base ? (
        <RevisionChanges app={app.name} since={base.number} number={selected.number} />
      ) : (
        <EmptyState icon={GitCommitHorizontal} title={t("revisions.first")} description={t("revisions.firstHint")} />
      )}
      {target && <RollbackDialog app={app} target={target} onClose={() => setTarget(undefined)} />}
    </Card>
  );
}

function RollbackDialog({ app, target, onClose }: { app: App; target: Revision; onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const { number } = target;
  const [runJobs, setRunJobs] = useState(false);
  async function rollBack() {
    const body = { revision: number, run_jobs: runJobs };
    await api.POST("/api/v1/apps/{app}/rollback", { params: { path: { app: app.name } }, body });
    toast.info(t("revisions.rollingBack", { number }));
    refreshApp(app.name);
    await navigate(`/apps/${app.name}/deployments`, { replace: true });
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("revisions.rollback", { number })}
      description={t("revisions.rollbackEffect", { number })}
      confirmLabel={t("revisions.rollback", { number })}
      cli={["rollback", app.name, "--revision", `r${number}`, ...(runJobs ? ["--run-jobs"] : [])]}
      onConfirm={rollBack}
    >
      {app.components.some((component) => component.kind === "job") && (
        <Checkbox label={t("revisions.runJobs")} checked={runJobs} onCheckedChange={setRunJobs} />
      )}
      {app.revision > 0 && app.revision !== number && (
        <Card tabIndex={0} className="max-h-[45dvh] overflow-y-auto">
          <h3 className="border-b px-4 py-2 text-xs font-medium text-muted">
            {t("revisions.rollbackChanges", { number: app.revision })}
          </h3>
          <RevisionChanges app={app.name} since={app.revision} number={number} />
        </Card>
      )}
    </ConfirmDialog>
  );
}
