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
import { describeProblem, isConfigured, type Resource, selectProvider, useRefresh } from "./queries";
import type { ResourceActions } from "./ResourceTable";
import { WorkloadList } from "./WorkloadList";

interface ResourcePanelProps extends Omit<ResourceActions, "onOpen"> {
  resource: Resource;
  onClose: () => void;
}

const CONFIG_SECTIONS: Partial<Record<Resource["type"], string>> = { process: "tasks.process", qemu: "tasks.vm" };

/** Show a resource's capacity, what runs on it, its usage history and its description. */
export function ResourcePanel({ resource, onClose, onEdit, onDelete }: ResourcePanelProps) {
  const can = useCan();
  const t = useT();
  const { id } = resource;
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
      {resource.is_registered && (
        <>
          <Button size="sm" onClick={() => onEdit(resource)}>
            <Pencil />
            {t("edit")}
          </Button>
          <Button size="sm" className="text-danger" onClick={() => onDelete(resource)}>
            <Trash2 />
            {t("delete")}
          </Button>
        </>
      )}
    </>
  );
  return (
    <SidePanel
      title={resource.name}
      badge={<StatusBadge status={resource.status} />}
      actions={actions}
      onClose={onClose}
    >
      {test.error && <Problem error={test.error} />}
      {test.data && <TestResult id={id} health={test.data} />}
      {resource.problem && test.data?.reachable !== false && <Problem error={describeProblem(resource)} />}
      {isConfigured(resource) && (
        <p className="text-xs text-muted">
          {t("panel.configured", { section: CONFIG_SECTIONS[resource.type] ?? resource.type })}
        </p>
      )}
      <PanelSection title={t("panel.capacity")}>
        <div className="grid gap-x-6 gap-y-3 sm:grid-cols-2">
          {(["cpu", "memory", "storage", "gpu"] as const)
            .filter((kind) => resource[kind])
            .map((kind) => (
              <div key={kind}>
                <p className="mb-1 text-xs text-muted">{t(kind)}</p>
                <AmountMeter resource={resource} kind={kind} />
              </div>
            ))}
        </div>
      </PanelSection>
      <PanelSection title={t("panel.workloads")}>
        <WorkloadList providerIds={[id]} />
      </PanelSection>
      <PanelSection title={t("panel.history")}>
        <ProviderUsageChart providerId={id} />
      </PanelSection>
      <PanelSection title={t("details")}>
        <ResourceFacts resource={resource} />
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

function ResourceFacts({ resource }: { resource: Resource }) {
  const t = useT();
  const labels = resource.tags.length > 0 && (
    <span className="flex flex-wrap gap-1">
      {resource.tags.map((tag) => (
        <Badge key={tag} className="h-auto min-h-5 shrink whitespace-normal">
          {tag}
        </Badge>
      ))}
    </span>
  );
  const items = [
    { label: t("form.id"), value: <code className="text-xs">{resource.id}</code> },
    { label: t("table.type"), value: t(`types.${resource.type}`) },
    { label: t("form.url"), value: resource.url && <code className="text-xs">{resource.url}</code> },
    { label: t("form.about"), value: resource.description },
    { label: t("form.location"), value: resource.location },
    { label: t("form.labels"), value: labels },
    { label: t("panel.version"), value: resource.version },
    { label: t("panel.architecture"), value: resource.architecture },
    { label: t("panel.node"), value: resource.node },
    { label: t("panel.created"), value: <RelativeTime time={resource.createdAt} /> },
    { label: t("panel.updated"), value: <RelativeTime time={resource.lastUpdated} /> },
  ];
  return (
    <>
      <DescriptionList className="text-[13px]" items={items.filter((item) => item.value)} />
      {resource.node_id && (
        <p className="text-xs text-muted">
          {t("panel.shared")}{" "}
          <Can action="network.read">
            <Link className="link underline" to={`/network?node=${encodeURIComponent(resource.node_id)}`}>
              {t("panel.showPeer")}
            </Link>
          </Can>
        </p>
      )}
    </>
  );
}
