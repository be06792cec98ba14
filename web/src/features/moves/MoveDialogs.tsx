import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Alert, Checkbox, ConfirmDialog, Problem, QueryState, Skeleton, toast } from "@/components";
import { appQuery } from "@/features/app/queries";
import { providerStatesQuery } from "@/features/providers/queries";
import { DataOwnerField, ProviderField } from "@/features/resources/ResourceFields";
import { NameChoice } from "@/features/scheduling/MemberChoice";
import { useT } from "./locales";
import { formatVolumes, type Move, reloadMoves, selectMove } from "./queries";

interface StartMoveDialogProps {
  app: string;
  /** The component that is selected at first. By default, all are. */
  component: string;
  onClose: () => void;
}

/** Ask for components and a target, show what would move, and start the move. */
export function StartMoveDialog(props: StartMoveDialogProps) {
  const t = useT();
  const [app, setApp] = useState(props.app);
  const [chosen, setChosen] = useState(props.component ? [props.component] : undefined);
  const [to, setTo] = useState("");
  const view = useQuery({ ...appQuery(app), enabled: !!app });
  const names = (view.data?.components ?? []).filter(({ kind }) => kind !== "job").map(({ name }) => name);
  const body = { app, components: chosen ?? names, to };
  const isComplete = !!app && !!to && body.components.length > 0;
  const plan = useQuery({
    queryKey: ["move-plan", body],
    queryFn: () => unwrap(api.POST("/api/v1/moves/plan", { body })),
    enabled: isComplete,
    gcTime: 0,
  });
  async function start() {
    await api.POST("/api/v1/moves", { body });
    await reloadMoves();
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={props.onClose}
      title={t("start.label")}
      confirmLabel={t("start.submit")}
      disabled={!plan.isSuccess}
      cli={[
        "apps",
        "move",
        "-a",
        app || "APP",
        ...(body.components.length ? body.components : ["COMPONENT"]),
        "--to",
        to || "PROVIDER",
      ]}
      onConfirm={start}
    >
      <DataOwnerField
        action="app.move"
        value={app}
        onChange={(name) => {
          setApp(name);
          setChosen(undefined);
        }}
      />
      {view.error && <Problem error={view.error} />}
      {names.length > 1 && (
        <NameChoice label={t("components")} names={names} selected={body.components} onChange={setChosen} />
      )}
      <ProviderField label={t("target")} value={to} onChange={setTo} />
      {isComplete && (
        <div className="*:m-0!">
          <QueryState query={plan} loading={<Skeleton className="h-16" />}>
            {(loaded) => <PlanSummary plan={loaded} />}
          </QueryState>
        </div>
      )}
    </ConfirmDialog>
  );
}

function PlanSummary({ plan }: { plan: Schemas["MovePlan"] }) {
  const t = useT();
  const { source, target } = plan;
  return (
    <Alert title={t("start.plan", { names: plan.components.join(", "), source, target })}>
      {plan.volumes.length ? t("start.volumes", { names: formatVolumes(plan), source }) : t("start.noVolumes")}
    </Alert>
  );
}

/** Confirm that a running move is canceled. */
export function CancelMoveDialog({ move, onClose }: { move: Move; onClose: () => void }) {
  const t = useT();
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("cancel.title", { name: move.app })}
      description={t("cancel.effect", { source: move.plan.source })}
      confirmLabel={t("cancel.label")}
      cli={["volumes", "moves", "cancel", move.app]}
      onConfirm={() => api.POST("/api/v1/moves/{app}/{move_id}/cancel", selectMove(move))}
    />
  );
}

/** Confirm that the copy that a move has left unused is deleted. */
export function ConfirmMoveDialog({ move, onClose }: { move: Move; onClose: () => void }) {
  const t = useT();
  const [force, setForce] = useState(false);
  const provider = move.spare_copy;
  const states = useQuery(providerStatesQuery).data;
  const isUnavailable = states && !states.some(({ info, status }) => info.id === provider && status === "active");
  async function confirm() {
    const params = { ...selectMove(move).params, query: { force } };
    await api.POST("/api/v1/moves/{app}/{move_id}/confirm", { params });
    await reloadMoves();
    toast.success(t("confirm.done", { name: move.app }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("confirm.title", { provider })}
      description={t("confirm.effect", { names: formatVolumes(move.plan), name: move.app, provider })}
      confirmLabel={t("confirm.submit")}
      confirmText={move.app}
      cli={["volumes", "moves", "confirm", "-a", move.app, move.id, force && "--force"]}
      onConfirm={confirm}
    >
      {(isUnavailable || force) && (
        <Checkbox label={t("confirm.force", { provider })} checked={force} onCheckedChange={setForce} />
      )}
    </ConfirmDialog>
  );
}
