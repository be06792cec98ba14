import { useQuery } from "@tanstack/react-query";
import { BellOff } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import {
  Badge,
  Card,
  CardHeader,
  EmptyState,
  IconButton,
  InlineCode,
  Page,
  ProjectBadge,
  QueryState,
  RelativeTime,
  SegmentedControl,
  Td,
} from "@/components";
import { ActionTable, AlertsHeader, SeverityBadge, useCanIn } from "./AlertParts";
import { useT } from "./locales";
import { type Alert, alertsQuery, receiversQuery } from "./queries";
import { SilenceDialog } from "./SilenceDialog";

const STATE_TONES = { pending: "neutral", firing: "danger", resolved: "success" } as const;

/** List the open or the resolved alerts. */
export default function AlertsPage() {
  const t = useT();
  const [view, setView] = useState<"open" | "resolved">("open");
  const [silenced, setSilenced] = useState<Alert>();
  const query = useQuery(alertsQuery(view === "resolved"));
  const options = (["open", "resolved"] as const).map((value) => ({ value, label: t(`alerts.${value}`) }));
  const control = <SegmentedControl label={t("alerts.view")} value={view} onValueChange={setView} options={options} />;
  const time = t(view === "open" ? "alerts.since" : "alerts.resolved");
  const columns = [t("rule"), t("state"), t("severity"), t("target"), t("alerts.summary"), time];
  return (
    <Page>
      <AlertsHeader />
      <ReceiverNotices />
      <Card>
        <CardHeader title={t("title")} actions={control} />
        <QueryState query={query}>
          {(alerts) =>
            alerts.length ? (
              <ActionTable label={t("title")} columns={columns}>
                {alerts.map((alert) => (
                  <AlertRow key={alert.id} alert={alert} onSilence={() => setSilenced(alert)} />
                ))}
              </ActionTable>
            ) : (
              <EmptyState title={t(view === "open" ? "alerts.noneOpen" : "alerts.noneResolved")} />
            )
          }
        </QueryState>
      </Card>
      {silenced && <SilenceDialog alert={silenced} onClose={() => setSilenced(undefined)} />}
    </Page>
  );
}

function ReceiverNotices() {
  const t = useT();
  const receivers = useQuery(receiversQuery).data;
  const failing = (receivers ?? []).filter(({ failures }) => failures);
  const texts = new Set(failing.map(({ name }) => t("alerts.receiverFails", { name })));
  if (receivers?.length === 0) texts.add(t("alerts.noReceivers"));
  return [...texts].map((text) => (
    <p key={text} role="status" className="text-[13px]">
      <Link to="/alerts/receivers" className="link">
        {text}
      </Link>
    </p>
  ));
}

function AlertRow({ alert, onSilence }: { alert: Alert; onSilence: () => void }) {
  const t = useT();
  const canIn = useCanIn();
  const { project, app, component, subject, node } = alert.target;
  const path = [app, component].filter(Boolean).join("/");
  return (
    <tr data-alert={alert.rule}>
      <Td className="font-medium">{alert.rule}</Td>
      <Td className="space-x-1 whitespace-nowrap">
        <Badge tone={STATE_TONES[alert.state]}>{t(`alerts.states.${alert.state}`)}</Badge>
        {alert.is_silenced && <Badge>{t("alerts.silenced")}</Badge>}
      </Td>
      <Td>
        <SeverityBadge severity={alert.severity} />
      </Td>
      <Td className="wrap-anywhere">
        {[path || node, subject].filter(Boolean).join(" ") || t("node")}
        {project && <ProjectBadge project={project} className="ml-2 align-middle" />}
      </Td>
      <Td className="text-[13px] wrap-anywhere">
        {alert.summary}
        <p className="text-xs text-muted">
          <InlineCode text={alert.state === "resolved" ? alert.resolution : alert.description} />
        </p>
      </Td>
      <Td className="text-[13px] text-muted">
        <RelativeTime time={alert.resolved_at ?? alert.started_at} />
      </Td>
      <Td data-actions className="text-right">
        {alert.state !== "resolved" && !alert.is_silenced && canIn("alert.silence", project) && (
          <IconButton size="sm" label={t("alerts.silenceNamed", { name: alert.rule })} onClick={onSilence}>
            <BellOff />
          </IconButton>
        )}
      </Td>
    </tr>
  );
}
