import { useQuery } from "@tanstack/react-query";
import { ArrowRightLeft, ChevronLeft, KeyRound, ScrollText, SlidersHorizontal, Trash2 } from "lucide-react";
import { useState } from "react";
import { Link, useParams } from "react-router";
import { Can, ProjectScope, useCan } from "@/access";
import { toProblem } from "@/api/errors";
import {
  Alert,
  Button,
  Card,
  CardBody,
  CardHeader,
  DescriptionList,
  InlineCode,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  RelativeTime,
  RunNotices,
  StatusBadge,
} from "@/components";
import { BackupsCard } from "@/features/backups/BackupsCard";
import { MissingBackups } from "@/features/backups/MissingBackups";
import { getModelPath } from "@/features/models/queries";
import { useQueryParam } from "@/lib/hooks";
import { BindingsCard } from "./BindingsCard";
import { DeleteResourceDialog, RotateDialog, SettingsDialog } from "./ChangeDialogs";
import { ConnectionCard } from "./ConnectionCard";
import { useT } from "./locales";
import { MembersCard } from "./MembersCard";
import { isModelServer, type Resource, resourceQuery, useResourceType } from "./queries";

/** Show a managed resource with its settings, bindings and backups. */
export default function ResourcePage() {
  const t = useT();
  const { name = "" } = useParams();
  const query = useQuery(resourceQuery(name));
  const isMissing = !!query.error && toProblem(query.error).status === 404;
  return (
    <Page key={name}>
      <Link
        to="/resources"
        className="-mb-3 -ml-1 inline-flex w-fit items-center gap-0.5 text-xs text-muted hover:text-fg"
      >
        <ChevronLeft className="size-3.5" />
        {t("title")}
      </Link>
      {(!query.data || isMissing) && <PageHeader title={name} />}
      <QueryState query={query}>
        {(resource) => (
          <ProjectScope project={resource.project}>
            <ResourceDetails resource={resource} />
          </ProjectScope>
        )}
      </QueryState>
    </Page>
  );
}

function ResourceDetails({ resource }: { resource: Resource }) {
  const t = useT();
  const type = useResourceType(resource);
  const { id, project, kind, status, message } = resource;
  const settings = Object.entries(resource.config).map(([label, value]) => ({ label, value: String(value) }));
  const badges = (
    <>
      <StatusBadge status={status} />
      <ProjectBadge project={project} />
    </>
  );
  const isServer = isModelServer(resource);
  // Weights can be downloaded again.
  const needsBackups = type?.has_data && !isServer;
  const description = isServer ? t("modelServer") : kind === "external" ? t("register.effect") : type?.description;
  const tone = status === "failed" || status === "unhealthy" ? "danger" : status === "degraded" ? "warning" : "info";
  return (
    <>
      <PageHeader
        title={id}
        badge={badges}
        description={description && <InlineCode text={description} />}
        actions={<ResourceActions resource={resource} />}
      />
      <RunNotices topic={`name:${id}`} />
      {message && <Alert tone={tone} title={<InlineCode text={message} />} />}
      {resource.is_configured && <Alert title={<InlineCode text={t("configured")} />} />}
      {needsBackups && ["ready", "degraded", "unhealthy", "stopped"].includes(status) && (
        <MissingBackups app={id} version={status} />
      )}
      {resource.replication && <MembersCard report={resource.replication} />}
      {kind === "template" && type && !type.is_mounted && !isServer && (
        // The key discards revealed details when a rotation or a binding makes them obsolete.
        <ConnectionCard key={[status, ...resource.bound_apps].join()} resource={resource} />
      )}
      <div className="flex flex-col gap-4 lg:flex-row lg:*:flex-1">
        <FactsCard resource={resource} />
        {settings.length > 0 && (
          <Card>
            <CardHeader title={t("settings")} />
            <CardBody>
              <DescriptionList items={settings} />
            </CardBody>
          </Card>
        )}
      </div>
      {kind !== "capacity" && !isServer && <BindingsCard owner={{ side: "resource", name: id, project }} />}
      {needsBackups && (
        <Can action="backup.read">
          <BackupsCard app={id} />
        </Can>
      )}
    </>
  );
}

function ResourceActions({ resource }: { resource: Resource }) {
  const can = useCan();
  const t = useT();
  const type = useResourceType(resource);
  const [dialog, setDialog] = useState<"rotate" | "delete">();
  // The next step of an error links to this dialog.
  const [settings, setSettings] = useQueryParam("settings");
  const props = { resource, onClose: () => setDialog(undefined) };
  const { id, kind, status, provider_id } = resource;
  const isDeployed = kind === "template" && !!provider_id;
  const isLocked = isModelServer(resource) && !can("model.manage");
  const isConfigurable = (kind === "template" && !isLocked) || (kind === "plugin" && can("node.attach_resources"));
  const isChanging = status === "deploying" || status === "restoring" || status === "deleting";
  return (
    <>
      {isDeployed && can("logs.read") && (
        <Button asChild>
          <Link to={`/apps/${id}/logs`}>
            <ScrollText />
            {t("logs")}
          </Link>
        </Button>
      )}
      {type && isConfigurable && can("resource.configure") && (
        <Button disabled={isChanging} onClick={() => setSettings("open")}>
          <SlidersHorizontal />
          {t("update.label")}
        </Button>
      )}
      {isDeployed && type?.can_rotate && can("resource.rotate") && (
        <Button disabled={isChanging} onClick={() => setDialog("rotate")}>
          <KeyRound />
          {t("rotate.label")}
        </Button>
      )}
      {isDeployed && can("app.move") && (
        <Button asChild>
          <Link to={`/moves?start=${id}`}>
            <ArrowRightLeft />
            {t("move")}
          </Link>
        </Button>
      )}
      {!resource.is_configured && !isLocked && can("resource.delete") && (
        <Button className="text-danger" onClick={() => setDialog("delete")}>
          <Trash2 />
          {t("delete.label")}
        </Button>
      )}
      {settings && type && isConfigurable && can("resource.configure") && (
        <SettingsDialog type={type} resource={resource} onClose={() => setSettings("")} />
      )}
      {dialog === "rotate" && <RotateDialog {...props} />}
      {dialog === "delete" && <DeleteResourceDialog {...props} />}
    </>
  );
}

function FactsCard({ resource }: { resource: Resource }) {
  const t = useT();
  const { id, kind, url, provider_id, allocation_id } = resource;
  const link = (to: string, text: string) => (
    <Link to={to} className="link">
      {text}
    </Link>
  );
  const items = [
    { label: t("type"), value: resource.type },
    {
      label: t("model"),
      value: isModelServer(resource) && link(getModelPath(resource.model), resource.model || t("models")),
    },
    { label: "URL", value: url && <code className="text-xs">{url}</code> },
    {
      label: t("provider"),
      value: provider_id && link(`/providers?provider=${encodeURIComponent(provider_id)}`, provider_id),
    },
    {
      label: t("allocation"),
      value: allocation_id && link(`/scheduling/allocations?allocation=${allocation_id}`, allocation_id),
    },
    {
      label: t("server"),
      value: kind === "template" && resource.status !== "pending" && link(`/apps/${id}`, t("showServer")),
    },
    { label: t("createdBy"), value: resource.created_by },
    { label: t("created"), value: <RelativeTime time={resource.created_at} /> },
  ];
  return (
    <Card>
      <CardHeader title={t("details")} />
      <CardBody>
        <DescriptionList items={items.filter(({ value }) => value)} />
      </CardBody>
    </Card>
  );
}
