import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { ArrowLeft, ArrowRight, LayoutGrid, Rocket, Trash2, Workflow } from "lucide-react";
import { type ComponentProps, type ReactNode, useState } from "react";
import { Navigate, useNavigate, useSearchParams } from "react-router";
import { Can, ProjectScope } from "@/access";
import { api, type Schemas } from "@/api/client";
import {
  Button,
  Card,
  CopyCliCommand,
  LoadingState,
  PageHeader,
  QueryState,
  SegmentedControl,
  toast,
} from "@/components";
import { ComponentGraph, formatStackName } from "@/components/graph";
import { formatCommit } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { appQuery } from "../app/queries";
import { getDeploymentPath } from "../deployments/follow";
import { ComponentCard } from "../orchestration/ComponentCard";
import type { Changes, Draft } from "../orchestration/changes";
import { DraftError, DraftNotices, DraftProblems } from "../orchestration/DraftNotices";
import { usePlannedDeployment } from "../orchestration/deployment";
import { GraphEditor } from "../orchestration/GraphEditor";
import { PlanSection } from "../orchestration/PlanSection";
import { draftQuery } from "../orchestration/queries";
import { DiscardDialog } from "./DiscardDialog";
import { useT } from "./locales";
import { Steps } from "./Steps";
import { VariablesCard } from "./VariablesCard";

/** Review and deploy an imported application. Corrections are stored at once, so the address resumes the import. */
export function ReviewSteps({ name }: { name: string }) {
  const t = useT();
  const navigate = useNavigate();
  const [discarding, setDiscarding] = useState(false);
  const query = useQuery(appQuery(name));
  const git = query.data?.git;
  const deployment = query.data?.deployment;
  if (deployment && query.isFetchedAfterMount && !discarding) {
    return <Navigate replace to={getDeploymentPath(deployment.id)} />;
  }
  return (
    <>
      <PageHeader
        title={t("importName", { name })}
        description={
          <span className="wrap-anywhere">{[git?.url, git?.ref, git?.subdir].filter(Boolean).join(" · ")}</span>
        }
        actions={
          git && (
            <Can action="app.discard" project={query.data?.project}>
              <Button onClick={() => setDiscarding(true)}>
                <Trash2 />
                {t("discardImport")}
              </Button>
            </Can>
          )
        }
      />
      <QueryState query={query}>
        {(app) => (
          <ProjectScope project={app.project}>
            <DraftSteps app={app} />
          </ProjectScope>
        )}
      </QueryState>
      {discarding && (
        <DiscardDialog
          app={name}
          onStarted={() => navigate("/import", { replace: true, flushSync: true })}
          onClose={() => setDiscarding(false)}
        />
      )}
    </>
  );
}

function DraftSteps({ app: { name: app } }: { app: Schemas["AppView"] }) {
  const t = useT();
  const client = useQueryClient();
  const [params, setParams] = useSearchParams();
  const query = useQuery(draftQuery(app));
  async function store(values: Changes) {
    const secrets = Object.fromEntries(Object.keys(values).map((key) => [key, null]));
    await api.PATCH("/api/v1/apps/{app}/settings", { params: { path: { app } }, body: { values, secrets } });
    await query.refetch();
  }
  const correct = useMutation({
    scope: { id: `import.${app}` },
    // The preview refuses what does not fit the components, before it is stored.
    mutationFn: (patch: Changes) =>
      client.fetchQuery({ ...draftQuery(app, patch), gcTime: 0 }).then(() => store(patch)),
  });
  const draft = query.data;
  const isBlocked = !draft || draft.missing.length + draft.problems.length > 0;
  if (draft && !isBlocked && params.get("step") === "plan") {
    return <PlanStep draft={draft} onBack={() => setParams({ app })} />;
  }
  return (
    <>
      <Steps current="components" />
      {draft ? (
        <>
          <ComponentsStep
            draft={draft}
            apply={correct.mutateAsync}
            // Components that only the variables define have not been reviewed yet.
            onAnswered={() => draft.components.length > 0 && setParams({ app, step: "plan" })}
          />
          <ActionBar>
            <p role="status" className="mr-auto min-w-0 flex-1 text-[13px] text-muted">
              {draft.missing.length ? t("setMissingFirst") : t(isBlocked ? "fixProblemsFirst" : "nothingRuns")}
            </p>
            <Button
              variant="primary"
              disabled={isBlocked || correct.isPending}
              onClick={() => setParams({ app, step: "plan" })}
            >
              {t("reviewPlan")}
              <ArrowRight />
            </Button>
          </ActionBar>
        </>
      ) : query.error ? (
        <DraftError
          error={query.error}
          onRetry={query.refetch}
          onRemove={(key) => store({ [key]: "" }).catch(toast.error)}
        />
      ) : (
        <Card>
          <p className="px-4 pt-4 text-muted">{t("analyzing")}</p>
          <LoadingState rows={6} />
        </Card>
      )}
    </>
  );
}

function ComponentsStep({ draft, apply, onAnswered }: ComponentProps<typeof VariablesCard>) {
  const t = useT();
  const [view, setView] = useQueryParam("view", "cards");
  const { commit, message } = draft.source;
  const option = (value: "cards" | "graph", icon: ReactNode) => ({
    value,
    label: (
      <>
        {icon}
        {t(value)}
      </>
    ),
  });
  return (
    <>
      <DraftProblems draft={draft} />
      <DraftNotices draft={draft} apply={apply} />
      <VariablesCard draft={draft} apply={apply} onAnswered={onAnswered} />
      <div className="flex items-center gap-3">
        <div className="min-w-0 flex-1">
          <p className="font-semibold">{t("components", { count: draft.components.length })}</p>
          <p className="truncate text-xs text-muted">
            <span className="font-mono">{formatCommit(commit)}</span> {message.split("\n")[0]}
          </p>
        </div>
        <SegmentedControl<string>
          label={t("view")}
          value={view}
          onValueChange={setView}
          options={[option("cards", <LayoutGrid />), option("graph", <Workflow />)]}
        />
      </div>
      {view === "graph" ? (
        <GraphEditor draft={draft} apply={apply} />
      ) : (
        <div className="grid grid-cols-[repeat(auto-fill,minmax(min(22rem,100%),1fr))] gap-4">
          {draft.components.map((component) => (
            <ComponentCard
              key={component.name}
              draft={draft}
              component={component}
              apply={apply}
              className="flex flex-col"
            />
          ))}
        </div>
      )}
    </>
  );
}

function PlanStep({ draft, onBack }: { draft: Draft; onBack: () => void }) {
  const t = useT();
  const deployment = usePlannedDeployment(draft, {});
  const assignments = deployment.plan.data?.placement.assignments;
  const nodes = draft.components.map(({ name, kind, image, framework, language }) => {
    const assignment = assignments?.find(({ component }) => component === name);
    const provider = assignment && [...new Set([assignment.provider_id, ...assignment.replica_providers])].join(", ");
    return { name, kind, detail: image ?? formatStackName(framework ?? language), provider };
  });
  return (
    <>
      <Steps current="plan" />
      {!deployment.plan.error && (
        <Card>
          <ComponentGraph nodes={nodes} edges={draft.edges} className="sm:h-64" />
        </Card>
      )}
      <PlanSection deployment={deployment} />
      <ActionBar>
        <Button className="mr-auto" onClick={onBack}>
          <ArrowLeft />
          {t("back")}
        </Button>
        <CopyCliCommand args={deployment.cli} className="max-sm:hidden" />
        <Button
          variant="primary"
          disabled={!deployment.isReady}
          loading={deployment.deploy.isPending}
          onClick={() => deployment.deploy.mutate(undefined, { onError: () => window.scrollTo(0, 0) })}
        >
          <Rocket />
          {t("deploy")}
        </Button>
      </ActionBar>
    </>
  );
}

function ActionBar({ children }: { children: ReactNode }) {
  return (
    <Card className="sticky bottom-3 z-10 flex items-center gap-2 bg-raised px-4 py-2.5 shadow-lg">{children}</Card>
  );
}
