import { useMutation, useQuery } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import { Link } from "react-router";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { Alert, Button, CopyCliCommand, Dialog, InlineCode, Problem, QueryState, StatusBadge } from "@/components";
import { reloadProviders, selectProvider } from "@/features/providers/queries";
import { ProviderField } from "@/features/resources/ResourceFields";
import { option } from "@/features/tasks/commands";
import { type DrainStates, runMoves } from "./drain";
import { useT } from "./locales";
import { formatVolumes } from "./queries";

type Plan = Schemas["DrainPlan"];

/** Show the plan that empties a provider. Once it is confirmed, cordon the provider and run the plan's moves. */
export function DrainDialog({ providerId, onClose }: { providerId: string; onClose: () => void }) {
  const t = useT();
  const [to, setTo] = useState("");
  const [states, setStates] = useState<DrainStates>({});
  const closing = useRef<AbortController>(null);
  useEffect(() => () => closing.current?.abort(), []);
  const loadPlan = () => {
    const params = { path: { provider_id: providerId }, query: { to: to || undefined } };
    return unwrap(api.GET("/api/v1/providers/{provider_id}/drain-plan", { params, headers: IN_ALL_PROJECTS }));
  };
  const drain = useMutation({
    async mutationFn(plan: Plan) {
      closing.current = new AbortController();
      const { signal } = closing.current;
      await api.PUT("/api/v1/providers/{provider_id}/cordon", selectProvider(providerId));
      void reloadProviders();
      await runMoves(plan.moves, signal, (app, state) => setStates((known) => ({ ...known, [app]: state })));
      return loadPlan();
    },
  });
  // Not a live key: what is confirmed must be what was shown.
  const query = useQuery({
    queryKey: ["drain-plan", providerId, to],
    queryFn: loadPlan,
    enabled: drain.isIdle,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const footer = (
    <>
      <CopyCliCommand
        args={["providers", "drain", providerId, ...option("--to", to || undefined)]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t(drain.isPending ? "drain.stop" : "drain.close")}</Button>
      {(drain.isIdle || drain.isPending) && (
        <Button type="submit" variant="primary" loading={drain.isPending} disabled={!query.isSuccess}>
          {t("drain.submit")}
        </Button>
      )}
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("drain.title", { name: providerId })}
      description={t("drain.effect")}
      footer={footer}
      onSubmit={() => drain.isIdle && query.data && drain.mutate(query.data)}
    >
      {drain.variables ? (
        <PlanDetails plan={drain.variables} states={states} />
      ) : (
        <>
          <ProviderField
            label={t("target")}
            automatic={t("drain.anyTarget")}
            excluded={providerId}
            value={to}
            onChange={setTo}
          />
          <QueryState query={query}>{(plan) => <PlanDetails plan={plan} states={states} />}</QueryState>
        </>
      )}
      {drain.error && <Problem error={drain.error} />}
      {drain.data && <Outcome rest={drain.data} />}
    </Dialog>
  );
}

function PlanDetails({ plan, states }: { plan: Plan; states: DrainStates }) {
  const t = useT();
  return (
    <>
      {plan.moves.length ? (
        <ol aria-label={t("title")} className="divide-y rounded-lg border">
          {plan.moves.map(({ app, plan: each }) => (
            <li key={app} className="flex items-center justify-between gap-3 px-3 py-2">
              <div className="min-w-0 wrap-anywhere">
                <p className="font-medium">{app}</p>
                <p className="text-xs text-muted">
                  {t("route", { names: each.components.join(", "), source: each.source, target: each.target })}
                  {each.volumes.length > 0 && ` · ${t("drain.volumes", { names: formatVolumes(each) })}`}
                </p>
              </div>
              {states[app] && <StatusBadge kind="deployment" status={states[app]} />}
            </li>
          ))}
        </ol>
      ) : (
        <p>{t("drain.nothing")}</p>
      )}
      {plan.remaining.length > 0 && (
        <Alert tone="warning" title={t("drain.remaining")}>
          {plan.remaining.map(({ kind, name, reason, hint }) => (
            <p key={`${kind}/${name}`}>
              <span className="mr-2 font-medium">{`${t(`drain.kinds.${kind}`)} ${name}`}</span>
              <InlineCode text={`${reason} ${hint}`} />
            </p>
          ))}
        </Alert>
      )}
      {plan.unused_volumes.length > 0 && (
        <p className="text-xs text-muted">{t("drain.unusedVolumes", { names: plan.unused_volumes.join(", ") })}</p>
      )}
    </>
  );
}

function Outcome({ rest }: { rest: Plan }) {
  const t = useT();
  const left = [...rest.moves.map(({ app }) => app), ...rest.remaining.map(({ name }) => name)];
  const values = { name: rest.provider_id, names: left.join(", ") };
  return (
    <Alert
      tone={left.length ? "warning" : "success"}
      title={t(left.length ? "drain.incomplete" : "drain.done", values)}
    >
      {rest.unused_volumes.length > 0 && (
        <Link to="/moves" className="link underline">
          {t("drain.confirmMoves")}
        </Link>
      )}
    </Alert>
  );
}
