import { useMutation } from "@tanstack/react-query";
import { Pencil, Send, TimerReset, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can, useCan, useProjectOption } from "@/access";
import { api } from "@/api/client";
import {
  Alert,
  Button,
  ConfirmDialog,
  DescriptionList,
  InlineCode,
  PanelSection,
  Problem,
  RelativeTime,
  SidePanel,
  StatusBadge,
  toast,
} from "@/components";
import { formatDuration } from "@/lib/format";
import { CallDialog } from "./CallDialog";
import { ConfigSection } from "./ConfigSection";
import { useT } from "./locales";
import { reloadServices, type Service, selectService } from "./queries";
import { RegisterServiceDialog } from "./RegisterServiceDialog";

interface ServiceProps {
  service: Service;
  onClose: () => void;
}

/** Show a service's endpoints, registration and configuration. */
export function ServicePanel({ service, onClose }: ServiceProps) {
  const can = useCan();
  const t = useT();
  const [dialog, setDialog] = useState<"call" | "edit" | "remove">();
  const close = () => setDialog(undefined);
  const { name, endpoints, call_problem, unmet_dependencies } = service;
  const renew = useMutation({
    mutationFn: () => api.POST("/api/v1/services/{service}/renew", selectService(service)),
    onSuccess: reloadServices,
  });
  const isRegistered = service.kind === "external" && !service.is_configured;
  const actions = (
    <>
      {!call_problem && can("service.call") && (
        <Button size="sm" onClick={() => setDialog("call")}>
          <Send />
          {t("call.label")}
        </Button>
      )}
      {service.expires_at && can("service.renew") && (
        <Button size="sm" loading={renew.isPending} onClick={() => renew.mutate()}>
          <TimerReset />
          {t("renew")}
        </Button>
      )}
      {isRegistered && can("service.register") && (
        <>
          <Button size="sm" onClick={() => setDialog("edit")}>
            <Pencil />
            {t("edit")}
          </Button>
          <Button size="sm" className="text-danger" onClick={() => setDialog("remove")}>
            <Trash2 />
            {t("remove.label")}
          </Button>
        </>
      )}
    </>
  );
  return (
    <SidePanel title={name} badge={<StatusBadge status={service.status} />} actions={actions} onClose={onClose}>
      {renew.error && <Problem error={renew.error} />}
      {unmet_dependencies.length > 0 && (
        <Alert tone="warning" title={t("unmet", { names: unmet_dependencies.join(", ") })} />
      )}
      {call_problem && <Alert title={<InlineCode text={call_problem} />} />}
      {service.is_configured && <Alert title={<InlineCode text={t("configured")} />} />}
      <PanelSection title={t("endpoints")}>
        {endpoints.length ? (
          <ul aria-label={t("endpoints")} className="flex flex-col gap-2">
            {endpoints.map(({ address, health, message }) => (
              <li key={address} className="flex items-start justify-between gap-3">
                <div className="min-w-0 wrap-anywhere">
                  <code className="text-xs">{address}</code>
                  <p className="text-xs text-muted">{message}</p>
                </div>
                <StatusBadge status={health} />
              </li>
            ))}
          </ul>
        ) : (
          <p className="text-[13px] text-muted">{t("noEndpoints")}</p>
        )}
      </PanelSection>
      <PanelSection title={t("details")}>
        <ServiceFacts service={service} />
      </PanelSection>
      <Can action="service_config.read">
        <ConfigSection service={service} />
      </Can>
      {dialog === "call" && <CallDialog service={service} onClose={close} />}
      {dialog === "edit" && <RegisterServiceDialog service={service} onClose={close} />}
      {dialog === "remove" && <RemoveDialog service={service} onClose={close} onRemoved={onClose} />}
    </SidePanel>
  );
}

function ServiceFacts({ service }: { service: Service }) {
  const t = useT();
  const { kind, source, spec, direct_url, expires_at } = service;
  const sourceLink = source && (
    <Link to={`/${kind === "resource" ? "resources" : "apps"}/${source}`} className="link">
      {source}
    </Link>
  );
  const items = [
    { label: t("kind"), value: t(`kinds.${kind}`) },
    { label: t("type"), value: service.type },
    { label: t("source"), value: sourceLink },
    { label: t("dependencies"), value: service.dependencies.join(", ") },
    { label: t("healthCheck"), value: spec?.health_check },
    { label: t("timeout"), value: spec && formatDuration(spec.timeout_s) },
    { label: t("directUrl"), value: direct_url && <code className="text-xs">{direct_url}</code> },
    { label: t("expires"), value: expires_at && <RelativeTime time={expires_at} /> },
  ];
  return <DescriptionList className="text-[13px]" items={items.filter(({ value }) => value)} />;
}

function RemoveDialog({ service, onClose, onRemoved }: ServiceProps & { onRemoved: () => void }) {
  const t = useT();
  const { name } = service;
  const projectOption = useProjectOption(service.project);
  async function remove() {
    await api.DELETE("/api/v1/services/{service}", selectService(service));
    onRemoved();
    await reloadServices();
    toast.success(t("remove.done", { name }));
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("remove.title", { name })}
      description={t("remove.effect")}
      confirmLabel={t("remove.label")}
      cli={[...projectOption, "services", "rm", name]}
      onConfirm={remove}
    />
  );
}
