import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { FileDown, Undo2 } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Alert, Badge, Button, Card, ConfirmDialog, CopyCliCommand, Dialog, LoadingState, Page } from "@/components";
import type { GraphNode } from "@/components/graph";
import { formatCommit } from "@/lib/format";
import { useApp } from "../app/queries";
import type { Changes, Draft } from "./changes";
import { DraftError, DraftNotices, DraftProblems } from "./DraftNotices";
import { usePlannedDeployment } from "./deployment";
import { ExportDialog } from "./ExportDialog";
import { GraphEditor } from "./GraphEditor";
import { useT } from "./locales";
import { PlanSection } from "./PlanSection";
import { usePendingChanges } from "./pending";
import { draftQuery } from "./queries";

/** Edit an application's graph. Nothing is stored until the reviewed plan is applied. */
export default function OrchestrationTab() {
  const t = useT();
  const app = useApp();
  const { changes, apply, isValidating, drop, undo, clear, submit } = usePendingChanges(app);
  const query = useQuery({ ...draftQuery(app.name, changes), placeholderData: keepPreviousData });
  const [dialog, setDialog] = useState<"plan" | "export" | "discard">();
  const close = () => setDialog(undefined);
  const draft = query.data;
  const count = Object.keys(changes).length;

  function decorate(name: string): Partial<GraphNode> {
    const running = app.components.find((component) => component.name === name);
    const provider = running?.provider_id;
    if (!running) return { tone: "accent", badge: <Badge tone="accent">{t("new")}</Badge> };
    if (!Object.keys(changes).some((key) => key.startsWith(`${name}.`))) return { status: running.state, provider };
    return { tone: "accent", badge: <Badge tone="accent">{t("changed")}</Badge>, provider };
  }

  return (
    <Page>
      <div className="flex flex-wrap items-center gap-2">
        <p role="status" className="mr-auto text-muted max-sm:w-full">
          {count > 0 ? <span className="font-medium text-fg">{t("pending", { count })}</span> : t("noPending")}
          {draft && ` · ${t("atCommit", { commit: formatCommit(draft.source.commit) })}`}
        </p>
        {undo && (
          <Button variant="ghost" onClick={undo}>
            <Undo2 />
            {t("undo")}
          </Button>
        )}
        {count > 0 && (
          <Button variant="ghost" onClick={() => setDialog("discard")}>
            {t("discard")}
          </Button>
        )}
        <Button disabled={!draft} onClick={() => setDialog("export")}>
          <FileDown />
          {t("export")}
        </Button>
        <Button
          variant={count > 0 ? "primary" : "secondary"}
          disabled={!draft || isValidating || draft.problems.length + draft.missing.length > 0}
          onClick={() => setDialog("plan")}
        >
          {t("reviewPlan")}
        </Button>
      </div>
      {!draft && query.error && <DraftError error={query.error} onRetry={query.refetch} onRemove={drop} />}
      {!draft && !query.error && (
        <Card>
          <LoadingState rows={8} />
        </Card>
      )}
      {draft && draft.missing.length > 0 && (
        <Alert
          tone="warning"
          title={t("missing", {
            names: draft.missing.map(({ component, name }) => (component ? `${component}: ${name}` : name)).join(", "),
          })}
          action={
            <Button size="sm" asChild>
              <Link to={`/apps/${app.name}/variables`}>{t("variables")}</Link>
            </Button>
          }
        >
          {t("missingHint")}
        </Alert>
      )}
      {draft && <DraftProblems draft={draft} />}
      {draft && <GraphEditor draft={draft} apply={apply} decorate={decorate} />}
      {draft && <DraftNotices draft={draft} apply={apply} />}
      {draft && dialog === "plan" && <PlanDialog draft={draft} changes={changes} onStarted={submit} onClose={close} />}
      {dialog === "export" && <ExportDialog app={app.name} settings={changes} onClose={close} />}
      <ConfirmDialog
        destructive
        open={dialog === "discard"}
        onOpenChange={close}
        title={t("discardTitle", { count })}
        description={t("discardDescription")}
        confirmLabel={t("discard")}
        onConfirm={clear}
      />
    </Page>
  );
}

interface PlanDialogProps {
  draft: Draft;
  changes: Changes;
  onStarted: (run: string) => void;
  onClose: () => void;
}

function PlanDialog(props: PlanDialogProps) {
  const t = useT();
  // What is deployed is what was reviewed, whatever changes while the dialog is open.
  const [{ draft, changes }] = useState(props);
  const deployment = usePlannedDeployment(draft, changes, props.onStarted);
  const footer = (
    <>
      <CopyCliCommand args={deployment.cli} className="mr-auto -ml-2" />
      <Button onClick={props.onClose}>{t("cancel")}</Button>
      <Button
        variant="primary"
        disabled={!deployment.isReady}
        loading={deployment.deploy.isPending}
        onClick={() => deployment.deploy.mutate()}
      >
        {t("apply")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="lg"
      onOpenChange={props.onClose}
      title={t("planTitle")}
      description={t("planDescription")}
      footer={footer}
    >
      <ul aria-label={t("changes")} className="flex flex-wrap gap-1.5 empty:hidden">
        {Object.entries(changes).map(([key, value]) => (
          <li
            key={key}
            className="max-w-full truncate rounded-md bg-accent-soft px-1.5 py-0.5 font-mono text-xs text-accent"
          >
            {value ? `${key}=${value}` : <del>{key}</del>}
          </li>
        ))}
      </ul>
      <PlanSection deployment={deployment} />
    </Dialog>
  );
}
