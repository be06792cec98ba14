import { useMutation } from "@tanstack/react-query";
import { Pencil, PlugZap, RefreshCw, Trash2 } from "lucide-react";
import { Link } from "react-router";
import { Can, useCan } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import {
  Alert,
  Badge,
  Button,
  CopyCliCommand,
  DescriptionList,
  PanelSection,
  Problem,
  RelativeTime,
  SidePanel,
  StatusBadge,
} from "@/components";
import { ProviderUsageChart } from "@/components/chart";
import { formatDuration } from "@/lib/format";
import { AmountMeter } from "./AmountMeter";
import { useT } from "./locales";
import { CordonBadge, MaintenanceSection } from "./Maintenance";
import type { ProviderActions } from "./ProviderTable";
import { describeProblem, isConfigured, type Provider, selectProvider, useRefresh } from "./queries";
import { WorkloadList } from "./WorkloadList";

interface ProviderPanelProps extends Omit<ProviderActions, "onOpen"> {
  provider: Provider;
  onClose: () => void;
}

const CONFIG_SECTIONS: Partial<Record<Provider["type"], string>> = { process: "tasks.process", qemu: "tasks.vm" };

/** Show a provider's capacity, what runs on it, its usage history and its description. */
export function ProviderPanel({ provider, onClose, onEdit, onDelete }: ProviderPanelProps) {
  const can = useCan();
  const t = useT();
  const { id } = provider;
  const refresh = useRefresh();
  const test = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/providers/{provider_id}/test", selectProvider(id))),
  });
  const actions = can("provider.manage") && (
    <>
      <Button size="sm" loading={test.isPending} onClick={() => test.mutate()}>
        <PlugZap />
        {t("form.test")}
      </Button>
      <Button size="sm" loading={refresh.isPending} onClick={() => refresh.mutate([id])}>
        <RefreshCw />
        {t("refresh")}
      </Button>
      <CopyCliCommand compact className="order-last" args={["providers", "refresh", id]} />
      {provider.is_registered && (
        <>
          <Button size="sm" onClick={() => onEdit(provider)}>
            <Pencil />
            {t("edit")}
          </Button>
          <Button size="sm" className="text-danger" onClick={() => onDelete(provider)}>
            <Trash2 />
            {t("delete")}
          </Button>
        </>
      )}
    </>
  );
  return (
    <SidePanel
      title={provider.name}
      badge={
        <>
          <StatusBadge status={provider.status} />
          <CordonBadge id={id} />
        </>
      }
      actions={actions}
      onClose={onClose}
    >
      {test.error && <Problem error={test.error} />}
      {test.data && <TestResult id={id} health={test.data} />}
      {provider.problem && test.data?.reachable !== false && <Problem error={describeProblem(provider)} />}
      {isConfigured(provider) && (
        <p className="text-xs text-muted">
          {t("panel.configured", { section: CONFIG_SECTIONS[provider.type] ?? provider.type })}
        </p>
      )}
      <PanelSection title={t("panel.capacity")}>
        <div className="grid gap-x-6 gap-y-3 sm:grid-cols-2">
          {(["cpu", "memory", "storage", "gpu"] as const)
            .filter((kind) => provider[kind])
            .map((kind) => (
              <div key={kind}>
                <p className="mb-1 text-xs text-muted">{t(kind)}</p>
                <AmountMeter provider={provider} kind={kind} />
              </div>
            ))}
        </div>
      </PanelSection>
      <PanelSection title={t("panel.workloads")}>
        <WorkloadList providerIds={[id]} />
      </PanelSection>
      <MaintenanceSection id={id} />
      <PanelSection title={t("panel.history")}>
        <ProviderUsageChart providerId={id} />
      </PanelSection>
      <PanelSection title={t("details")}>
        <ProviderFacts provider={provider} />
      </PanelSection>
    </SidePanel>
  );
}

function TestResult({ id, health }: { id: string; health: Schemas["ProviderHealth"] }) {
  const t = useT();
  if (!health.reachable) return <Problem error={describeProblem({ id, ...health })} />;
  const missing = health.missing_permissions.map(({ verbs, resource, scope }) =>
    t("checks.missing", { verbs: verbs.join(", "), resource, scope }),
  );
  const title = t("checks.reachable", { latency: formatDuration(health.latency_s), version: health.version });
  return (
    <Alert tone={missing.length ? "warning" : "success"} title={title}>
      {missing.length > 0 && missing.map((line) => <p key={line}>{line}</p>)}
    </Alert>
  );
}

function ProviderFacts({ provider }: { provider: Provider }) {
  const t = useT();
  const labels = provider.tags.length > 0 && (
    <span className="flex flex-wrap gap-1">
      {provider.tags.map((tag) => (
        <Badge key={tag} className="h-auto min-h-5 shrink whitespace-normal">
          {tag}
        </Badge>
      ))}
    </span>
  );
  const items = [
    { label: t("form.id"), value: <code className="text-xs">{provider.id}</code> },
    { label: t("table.type"), value: t(`types.${provider.type}`) },
    { label: t("form.url"), value: provider.url && <code className="text-xs">{provider.url}</code> },
    { label: t("form.about"), value: provider.description },
    { label: t("form.location"), value: provider.location },
    { label: t("form.labels"), value: labels },
    { label: t("panel.version"), value: provider.version },
    { label: t("panel.architecture"), value: provider.architecture },
    { label: t("panel.node"), value: provider.node },
    { label: t("panel.created"), value: <RelativeTime time={provider.createdAt} /> },
    { label: t("panel.updated"), value: <RelativeTime time={provider.lastUpdated} /> },
  ];
  return (
    <>
      <DescriptionList className="text-[13px]" items={items.filter((item) => item.value)} />
      {provider.node_id && (
        <p className="text-xs text-muted">
          {t("panel.shared")}{" "}
          <Can action="network.read">
            <Link className="link underline" to={`/network?node=${encodeURIComponent(provider.node_id)}`}>
              {t("panel.showPeer")}
            </Link>
          </Can>
        </p>
      )}
    </>
  );
}
