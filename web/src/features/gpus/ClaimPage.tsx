import { useQuery } from "@tanstack/react-query";
import { CircleStop, Play, Trash2 } from "lucide-react";
import { lazy, Suspense, useState } from "react";
import { useNavigate, useParams } from "react-router";
import { Can, ProjectScope } from "@/access";
import type { Schemas } from "@/api/client";
import { toProblem } from "@/api/errors";
import { nodeQuery } from "@/api/queries";
import {
  Alert,
  Button,
  Card,
  CardBody,
  CardHeader,
  CopyButton,
  DescriptionList,
  ExternalLink,
  InlineCode,
  LoadingState,
  Page,
  PageHeader,
  Problem,
  ProjectBadge,
  QueryState,
  RelativeTime,
  TemporalLink,
} from "@/components";
import { formatPort } from "@/features/tasks/form";
import { SpecCard } from "@/features/tasks/SpecCard";
import { AttemptsCard } from "@/features/tasks/TaskCards";
import { TaskLog } from "@/features/tasks/TaskLog";
import { BackLink, CopyableId, Facts, formatGrants, WhyButton } from "@/features/tasks/TaskParts";
import { useLanguage } from "@/i18n";
import { formatDateTime, formatDuration } from "@/lib/format";
import { ClaimActionDialog, getClaimName, type PendingAction, PhaseBadge } from "./ClaimParts";
import { buildClaimCommand } from "./form";
import { useT } from "./locales";
import { type Claim, claimQuery } from "./queries";

const SSH_PORT = 22;

// The terminal emulator is large, and the rest of the page must not wait for it.
const ClaimAccess = lazy(async () => ({ default: (await import("./ClaimAccess")).ClaimAccess }));

/** Show a claim: its phase, devices, ports, terminal, output and specification. */
export default function ClaimPage() {
  const t = useT();
  const { id = "" } = useParams();
  const navigate = useNavigate();
  const query = useQuery(claimQuery(id));
  const [pending, setPending] = useState<PendingAction>();
  const claim = query.error && toProblem(query.error).status === 404 ? undefined : query.data;
  return (
    <Page key={id}>
      <BackLink to="/gpus/claims" label={t("claims.title")} />
      {claim ? <ClaimHeader claim={claim} onAction={setPending} /> : <PageHeader title={id} />}
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(loaded) => (
          <ProjectScope project={loaded.project}>
            <ClaimDetails claim={loaded} />
          </ProjectScope>
        )}
      </QueryState>
      {pending && (
        <ClaimActionDialog
          {...pending}
          onClose={() => setPending(undefined)}
          onDone={() => pending.action === "delete" && navigate("/gpus/claims", { replace: true })}
        />
      )}
    </Page>
  );
}

function ClaimHeader({ claim, onAction }: { claim: Claim; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const language = useLanguage();
  const { id, status, finished_at, expires_at } = claim;
  const isWaiting = status.phase === "Pending";
  const action = finished_at ? "start" : "stop";
  const facts = [
    { label: "ID", value: <CopyableId id={id} /> },
    { label: t("claims.created"), value: <RelativeTime time={claim.created_at} /> },
    { label: t("claims.expires"), value: !finished_at && expires_at && formatDateTime(expires_at, language) },
    { label: t("claims.ended"), value: finished_at && <RelativeTime time={finished_at} /> },
    { label: t("claims.actor"), value: claim.actor },
  ];
  return (
    <PageHeader
      title={getClaimName(claim)}
      badge={
        <>
          <PhaseBadge claim={claim} />
          <ProjectBadge project={claim.project} />
        </>
      }
      description={<Facts items={facts} />}
      actions={
        <>
          {(isWaiting || claim.attempts.length > 0) && <WhyButton id={id} isWaiting={isWaiting} />}
          <Can action="task.manage" project={claim.project}>
            <Button disabled={status.phase === "Stopping"} onClick={() => onAction({ action, claim })}>
              {finished_at ? <Play /> : <CircleStop />}
              {t(`${action}.label`)}
            </Button>
            <Button onClick={() => onAction({ action: "delete", claim })}>
              <Trash2 />
              {t("delete.label")}
            </Button>
          </Can>
          <TemporalLink run={{ workflow_id: `gpu-claim.${id}` }} />
        </>
      }
    />
  );
}

function ClaimDetails({ claim }: { claim: Claim }) {
  const t = useT();
  const language = useLanguage();
  const { status, spec } = claim;
  const showSeconds = (seconds: number | null) => seconds !== null && formatDuration(seconds, language);
  const options = [
    { label: t("form.ports"), value: spec.ports.map(formatPort).join(", ") },
    { label: t("claims.ttl"), value: showSeconds(spec.ttl_s) },
    { label: t("claims.idleTimeout"), value: showSeconds(spec.idle_timeout_s) },
  ];
  const placement = [
    { label: t("claims.node"), value: status.node_name },
    { label: t("claims.provider"), value: status.provider_id },
    { label: t("devices.title"), value: formatGrants(status.devices) },
    {
      label: t("claims.container"),
      value: status.container_id && <code className="text-[13px]">{status.container_id}</code>,
    },
    { label: t("claims.restarts"), value: String(status.restarts) },
    { label: t("claims.idle"), value: !!status.idle_s && showSeconds(status.idle_s) },
  ];
  return (
    <>
      {status.error ? (
        <Problem error={status.error} />
      ) : (
        status.reason && <Alert title={<InlineCode text={status.reason} />} />
      )}
      {!claim.finished_at && status.endpoints.length > 0 && (
        <Card role="region" aria-label={t("form.ports")}>
          <CardHeader title={t("form.ports")} />
          <ul className="divide-y">
            {status.endpoints.map((endpoint, index) => (
              <Endpoint key={index} endpoint={endpoint} />
            ))}
          </ul>
        </Card>
      )}
      <Can action="task.exec">
        <Suspense>
          <ClaimAccess claim={claim} />
        </Suspense>
      </Can>
      {(claim.attempts.length > 0 || claim.spec.container.source || !claim.finished_at) && (
        <TaskLog task={claim} kind="claim" />
      )}
      <div className="grid items-start gap-4 xl:grid-cols-2">
        <div className="flex min-w-0 flex-col gap-4 empty:hidden">
          {status.provider_id && (
            <Card role="region" aria-label={t("claims.placement")}>
              <CardHeader
                title={t("claims.placement")}
                description={status.devices.some(({ millis }) => millis < 1000) && t("devices.notEnforced")}
              />
              <CardBody>
                <DescriptionList items={placement.filter(({ value }) => value)} />
              </CardBody>
            </Card>
          )}
          {claim.attempts.length > 0 && <AttemptsCard task={claim} badge={<PhaseBadge claim={claim} />} />}
        </div>
        <SpecCard spec={spec.container} cli={buildClaimCommand(spec)} extra={options} />
      </div>
    </>
  );
}

function Endpoint({ endpoint: { port, node, host_ip, host_port, problem } }: { endpoint: Schemas["ClaimEndpoint"] }) {
  const t = useT();
  const isThisNode = useQuery(nodeQuery).data?.node === node;
  const isLoopback = host_ip === "127.0.0.1";
  const host = host_ip !== "0.0.0.0" ? host_ip : isThisNode ? location.hostname : node;
  const address = `${host}:${host_port}`;
  // From another machine, a link to loopback would open whatever listens on the user's own port.
  const isReachable = isThisNode && (!isLoopback || ["127.0.0.1", "localhost"].includes(location.hostname));
  return (
    <li className="flex flex-wrap items-center gap-x-2 px-4 py-2">
      <span className="text-muted">{t("claims.port", { port })}</span>
      {isReachable && port !== SSH_PORT ? <ExternalLink href={`http://${address}`}>{address}</ExternalLink> : address}
      <CopyButton text={address} />
      <span className="text-xs text-muted">{t(isLoopback ? "claims.loopback" : "claims.public", { node })}</span>
      {problem && <p className="basis-full text-xs text-danger wrap-anywhere">{problem}</p>}
    </li>
  );
}
