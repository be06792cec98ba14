import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  Card,
  CardBody,
  CardHeader,
  ConfirmDialog,
  ErrorState,
  IconButton,
  InlineCode,
  Table,
  Td,
  Th,
  type Tone,
} from "@/components";
import { formatDuration, formatNumber } from "@/lib/format";
import { type Autoscaler, AutoscalerDialog, METRICS } from "./AutoscalerDialog";
import { useT } from "./locales";
import { type App, refreshApp } from "./queries";

const EVALUATION_INTERVAL_MS = 10_000;
const UNSCALABLE_KINDS = ["job", "database", "cache", "queue"];
const TONES: Record<Schemas["AutoscalerStatus"]["condition"], Tone> = {
  pending: "neutral",
  active: "success",
  scaling: "info",
  "missing-metrics": "warning",
  backoff: "danger",
  paused: "neutral",
};

/** List an application's autoscalers with their latest decisions, and add, edit and remove them. */
export function AutoscalingCard({ app }: { app: App }) {
  const t = useT();
  const [dialog, setDialog] = useState<{ edited?: Autoscaler; removed?: string }>();
  const close = () => setDialog(undefined);
  const query = useQuery({
    queryKey: ["app", app.name, "autoscalers"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/autoscalers", { params: { path: { app: app.name } } })),
    refetchInterval: ({ state }) => (state.data?.autoscalers.length ? EVALUATION_INTERVAL_MS : false),
  });
  const autoscalers = query.data?.autoscalers ?? [];
  const candidates = app.components
    .filter(
      ({ name, kind }) => !UNSCALABLE_KINDS.includes(kind) && !autoscalers.some((each) => each.component === name),
    )
    .map(({ name }) => name);
  async function remove(component: string) {
    await api.DELETE("/api/v1/apps/{app}/autoscalers/{component}", { params: { path: { app: app.name, component } } });
    refreshApp(app.name);
  }
  const add = candidates.length > 0 && (
    <Can action="app.operate">
      <Button onClick={() => setDialog({})}>
        <Plus />
        {t("autoscaling.add")}
      </Button>
    </Can>
  );
  const removed = dialog?.removed;
  return (
    <Card>
      <CardHeader title={t("autoscaling.title")} actions={add} />
      {query.error && !query.data && <ErrorState error={query.error} onRetry={query.refetch} className="m-4" />}
      {query.data?.autoscalers.length === 0 && <CardBody className="text-muted">{t("autoscaling.none")}</CardBody>}
      {autoscalers.length > 0 && (
        <Table stacked label={t("autoscaling.title")}>
          <thead>
            <tr>
              <Th>{t("component")}</Th>
              <Th>{t("autoscaling.bounds")}</Th>
              <Th>{t("autoscaling.rules")}</Th>
              <Th>{t("state")}</Th>
              <Th className="text-right">{t("actions")}</Th>
            </tr>
          </thead>
          <tbody>
            {autoscalers.map((each) => (
              <AutoscalerRow
                key={each.component}
                autoscaler={each}
                onEdit={() => setDialog({ edited: each })}
                onRemove={() => setDialog({ removed: each.component })}
              />
            ))}
          </tbody>
        </Table>
      )}
      {dialog && !removed && (
        <AutoscalerDialog app={app.name} components={candidates} edited={dialog.edited} onClose={close} />
      )}
      {removed && (
        <ConfirmDialog
          open
          onOpenChange={close}
          title={t("autoscaling.removeOf", { name: removed })}
          description={t("autoscaling.removeEffect")}
          confirmLabel={t("autoscaling.remove")}
          cli={["apps", "autoscale", "rm", "-a", app.name, removed]}
          onConfirm={() => remove(removed)}
        />
      )}
    </Card>
  );
}

interface AutoscalerRowProps {
  autoscaler: Autoscaler;
  onEdit: () => void;
  onRemove: () => void;
}

function AutoscalerRow({ autoscaler: { component, policy, status }, onEdit, onRemove }: AutoscalerRowProps) {
  const t = useT();
  const rules = [
    ...METRICS.flatMap((metric) => {
      const [target, measured] = [policy[metric], status.metrics[metric]];
      const value = measured === undefined ? "—" : formatNumber(measured);
      return target ? [`${t(`autoscaling.fields.${metric}`)}: ${value} / ${formatNumber(target, 2)}`] : [];
    }),
    ...policy.schedules.map(({ cron, timezone, duration_s, min_replicas }) =>
      t("autoscaling.schedule", { cron, timezone, replicas: min_replicas, duration: formatDuration(duration_s) }),
    ),
    ...(policy.predictive ? [t("autoscaling.predictive")] : []),
  ];
  return (
    <tr>
      <Td className="font-medium">{component}</Td>
      <Td className="whitespace-nowrap">{`${policy.min_replicas}–${policy.max_replicas}`}</Td>
      <Td>
        {rules.map((rule, index) => (
          <p key={index}>{rule}</p>
        ))}
      </Td>
      <Td>
        <Badge tone={TONES[status.condition]}>{t(`autoscaling.conditions.${status.condition}`)}</Badge>
        <p className="mt-1 max-w-md text-xs text-muted">
          <InlineCode text={status.message} />
        </p>
      </Td>
      <Td data-actions>
        <div className="flex justify-end">
          <Can action="app.operate">
            <IconButton size="sm" label={t("autoscaling.editOf", { name: component })} onClick={onEdit}>
              <Pencil />
            </IconButton>
            <IconButton size="sm" label={t("autoscaling.removeOf", { name: component })} onClick={onRemove}>
              <Trash2 />
            </IconButton>
          </Can>
        </div>
      </Td>
    </tr>
  );
}
