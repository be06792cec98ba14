import { useQuery } from "@tanstack/react-query";
import { ArrowRightLeft } from "lucide-react";
import { useState } from "react";
import { Link, useSearchParams } from "react-router";
import { Can, useCan } from "@/access";
import {
  Button,
  Card,
  EmptyState,
  Meter,
  Page,
  PageHeader,
  Problem,
  ProjectBadge,
  QueryState,
  RelativeTime,
  StatusBadge,
} from "@/components";
import { getDeploymentPath } from "@/features/deployments/follow";
import { useDataOwners } from "@/features/resources/queries";
import { formatBytes, formatDuration } from "@/lib/format";
import { useT } from "./locales";
import { CancelMoveDialog, ConfirmMoveDialog, StartMoveDialog } from "./MoveDialogs";
import { type Move, movesQuery } from "./queries";

/** List the moves. `?start=APP&component=NAME` opens the dialog that starts one; both values may be empty. */
export default function MovesPage() {
  const t = useT();
  const query = useQuery(movesQuery);
  const owners = useDataOwners().data;
  const [params, setParams] = useSearchParams();
  const startButton = (
    <Can action="app.move">
      <Button variant="primary" onClick={() => setParams({ start: "" }, { replace: true })}>
        <ArrowRightLeft />
        {t("start.label")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={startButton} />
      <Card>
        <QueryState query={query}>
          {(moves) =>
            moves.length ? (
              <ul aria-label={t("title")} className="divide-y">
                {moves.map((move) => (
                  <MoveItem
                    key={move.id}
                    move={move}
                    project={owners?.find(({ name }) => name === move.app)?.project}
                  />
                ))}
              </ul>
            ) : (
              <EmptyState icon={ArrowRightLeft} title={t("empty")} description={t("emptyHint")} />
            )
          }
        </QueryState>
      </Card>
      {params.has("start") && (
        <Can action="app.move">
          <StartMoveDialog
            app={params.get("start") ?? ""}
            component={params.get("component") ?? ""}
            onClose={() => setParams({}, { replace: true })}
          />
        </Can>
      )}
    </Page>
  );
}

function MoveItem({ move, project }: { move: Move; project: string | undefined }) {
  const can = useCan();
  const t = useT();
  const [dialog, setDialog] = useState<"cancel" | "confirm">();
  const close = () => setDialog(undefined);
  const { app, plan, status, spare_copy, downtime_s, failure } = move;
  const isRunning = status === "running";
  const facts = [
    t("route", { names: plan.components.join(", "), source: plan.source, target: plan.target }),
    plan.volumes.length > 0 &&
      t("copied", { copied: formatBytes(move.copied_bytes), size: formatBytes(move.size_bytes) }),
    downtime_s !== null && t("downtime", { duration: formatDuration(downtime_s) }),
  ];
  return (
    <li data-move={app} className="flex flex-col gap-2 px-4 py-3">
      <div className="flex min-h-7 flex-wrap items-center gap-x-3 gap-y-1">
        <Link
          to={move.deployment_id ? getDeploymentPath(move.deployment_id) : `/apps/${app}`}
          className="font-medium hover:underline"
        >
          {app}
        </Link>
        {project && <ProjectBadge project={project} />}
        <StatusBadge kind="deployment" status={status} />
        <span className="mr-auto text-xs text-muted">
          {move.actor} · <RelativeTime time={move.started_at} />
        </span>
        {project && isRunning && !move.is_switched && can("app.move", project) && (
          <Button size="sm" onClick={() => setDialog("cancel")}>
            {t("cancel.label")}
          </Button>
        )}
        {project && !isRunning && spare_copy && can("volume.delete", project) && (
          <Button size="sm" onClick={() => setDialog("confirm")}>
            {t(status === "awaiting-confirmation" ? "confirm.label" : "confirm.submit")}
          </Button>
        )}
      </div>
      <p className="text-[13px] text-muted wrap-anywhere">{facts.filter(Boolean).join(" · ")}</p>
      {isRunning && <p className="text-[13px]">{t(`steps.${move.step}`)}</p>}
      {isRunning && move.step === "copying" && (
        <Meter tone="accent" label={t("progress")} value={move.copied_bytes} max={move.size_bytes} />
      )}
      {!isRunning && spare_copy && <p className="text-[13px]">{t("spareCopy", { provider: spare_copy })}</p>}
      {status === "failed" && failure && <Problem error={failure} />}
      {dialog === "cancel" && <CancelMoveDialog move={move} onClose={close} />}
      {dialog === "confirm" && <ConfirmMoveDialog move={move} onClose={close} />}
    </li>
  );
}
