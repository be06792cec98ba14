import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { Link } from "react-router";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import { Alert, Button, CopyCliCommand, Dialog, InlineCode, Problem, QueryState, StatusBadge } from "@/components";
import { selectProvider } from "@/features/providers/queries";
import { ProviderField } from "@/features/resources/ResourceFields";
import { option } from "@/features/tasks/commands";
import { useT } from "./locales";
import { formatVolumes } from "./queries";

type Plan = Schemas["DrainPlan"];
type Drain = Schemas["Drain"];

const POLL_INTERVAL_MS = 1000;

/** Follow a provider's running drain. If it has none, show the plan, and start a drain once that is confirmed. */
export function DrainDialog({ providerId, onClose }: { providerId: string; onClose: () => void }) {
  const t = useT();
  const [to, setTo] = useState("");
  const [followed, setFollowed] = useState<Drain>();
  const options = { ...selectProvider(providerId), headers: IN_ALL_PROJECTS };
  const latest = useQuery({
    queryKey: ["drain", providerId],
    queryFn: async () => (await unwrap(api.GET("/api/v1/providers/{provider_id}/drain", options))).drain,
    refetchInterval: POLL_INTERVAL_MS,
    gcTime: 0,
  });
  if (latest.data?.status === "running" && latest.data.run_id !== followed?.run_id) setFollowed(latest.data);
  const drain = latest.data?.run_id === followed?.run_id ? latest.data : followed;
  const isRunning = drain?.status === "running";
  // Not a live key: what is confirmed must be what was shown. After a drain, it shows what is left.
  const plan = useQuery({
    queryKey: ["drain-plan", providerId, to, drain?.run_id],
    queryFn() {
      const params = { ...options.params, query: { to: to || undefined } };
      return unwrap(api.GET("/api/v1/providers/{provider_id}/drain-plan", { ...options, params }));
    },
    enabled: latest.isFetched && !isRunning,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const start = useMutation({
    mutationFn(shown: Plan) {
      const moves = shown.moves.map(({ app, plan }) => ({ app, components: plan.components, to: plan.target }));
      return unwrap(api.POST("/api/v1/providers/{provider_id}/drain", { ...options, body: { moves } }));
    },
    onSuccess: (started) => setFollowed(started),
  });
  const cancel = useMutation({ mutationFn: () => api.POST("/api/v1/providers/{provider_id}/drain/cancel", options) });
  const error = start.error ?? cancel.error ?? latest.error ?? latest.data?.failure;
  const footer = (
    <>
      <CopyCliCommand
        args={["providers", "drain", providerId, ...option("--to", to || undefined)]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t("drain.close")}</Button>
      {isRunning && (
        <Button loading={cancel.isPending || cancel.isSuccess} onClick={() => cancel.mutate()}>
          {t("drain.stop")}
        </Button>
      )}
      {!drain && (
        <Button type="submit" variant="primary" loading={start.isPending} disabled={!plan.isSuccess}>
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
      onSubmit={() => !drain && !start.isPending && plan.data && start.mutate(plan.data)}
    >
      {drain ? (
        <MoveList
          rows={drain.moves.map(({ app, components, to: target, status }) => ({
            app,
            text: t("route", { names: components.join(", "), source: providerId, target }),
            badge: status !== "pending" && <StatusBadge kind="deployment" status={status} />,
          }))}
        />
      ) : (
        <>
          <ProviderField
            label={t("target")}
            automatic={t("drain.anyTarget")}
            excluded={providerId}
            value={to}
            onChange={setTo}
          />
          <QueryState query={plan}>{(shown) => <PlanDetails plan={shown} />}</QueryState>
        </>
      )}
      {error && <Problem error={error} />}
      {drain && !isRunning && <QueryState query={plan}>{(rest) => <Outcome rest={rest} />}</QueryState>}
    </Dialog>
  );
}

function MoveList({ rows }: { rows: { app: string; text: string; badge?: ReactNode }[] }) {
  const t = useT();
  if (!rows.length) return <p>{t("drain.nothing")}</p>;
  return (
    <ol aria-label={t("title")} className="divide-y rounded-lg border">
      {rows.map(({ app, text, badge }) => (
        <li key={app} className="flex items-center justify-between gap-3 px-3 py-2">
          <div className="min-w-0 wrap-anywhere">
            <p className="font-medium">{app}</p>
            <p className="text-xs text-muted">{text}</p>
          </div>
          {badge}
        </li>
      ))}
    </ol>
  );
}

function PlanDetails({ plan }: { plan: Plan }) {
  const t = useT();
  const rows = plan.moves.map(({ app, plan: each }) => {
    const route = t("route", { names: each.components.join(", "), source: each.source, target: each.target });
    const volumes = each.volumes.length ? ` · ${t("drain.volumes", { names: formatVolumes(each) })}` : "";
    return { app, text: route + volumes };
  });
  return (
    <>
      <MoveList rows={rows} />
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
