import { useQuery } from "@tanstack/react-query";
import { CircleStop, Gpu, Play } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import {
  Button,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  IconButton,
  InlineCode,
  Page,
  PageHeader,
  ProjectBadge,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { formatGrants, Limits } from "@/features/tasks/TaskParts";
import { describeProgram } from "@/features/tasks/tasks";
import { ClaimActionDialog, getClaimName, type PendingAction, PhaseBadge } from "./ClaimParts";
import { useT } from "./locales";
import { NewClaimButton } from "./NewClaimButton";
import { type Claim, claimsQuery } from "./queries";

const ROWS = 50;

/** Show the claims, newest first. */
export default function ClaimsPage() {
  const t = useT();
  const query = useQuery(claimsQuery);
  const [pending, setPending] = useState<PendingAction>();
  return (
    <Page>
      <PageHeader
        title={t("claims.title")}
        description={t("claims.description")}
        actions={<NewClaimButton variant="primary" />}
      />
      <Card>
        <CardHeader title={t("claims.title")} actions={<CopyCliCommand compact args={["claims", "ls"]} />} />
        <QueryState query={query}>
          {(claims) =>
            claims.length ? (
              <ClaimTable claims={claims} onAction={setPending} />
            ) : (
              <EmptyState
                icon={Gpu}
                title={t("claims.empty")}
                description={t("claims.emptyHint")}
                action={<NewClaimButton />}
              />
            )
          }
        </QueryState>
      </Card>
      {pending && <ClaimActionDialog {...pending} onClose={() => setPending(undefined)} />}
    </Page>
  );
}

function ClaimTable({ claims, onAction }: { claims: readonly Claim[]; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const [limit, setLimit] = useState(ROWS);
  return (
    <>
      <Table stacked label={t("claims.title")} className="sm:min-w-3xl sm:table-fixed">
        <thead>
          <tr>
            <Th>{t("claims.claim")}</Th>
            <Th>{t("claims.phase")}</Th>
            <Th className="w-1/6">{t("claims.node")}</Th>
            <Th className="w-52">{t("claims.capacity")}</Th>
            <Th className="w-32">{t("claims.created")}</Th>
            <Th className="w-14">
              <span className="sr-only">{t("claims.actions")}</span>
            </Th>
          </tr>
        </thead>
        <tbody>
          {claims.slice(0, limit).map((claim) => (
            <ClaimRow key={claim.id} claim={claim} onAction={onAction} />
          ))}
        </tbody>
      </Table>
      {claims.length > limit && (
        <div className="flex justify-center border-t px-4 py-2">
          <Button size="sm" onClick={() => setLimit(limit + 4 * ROWS)}>
            {t("claims.showMore", { count: claims.length - limit })}
          </Button>
        </div>
      )}
    </>
  );
}

function ClaimRow({ claim, onAction }: { claim: Claim; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const { status, spec } = claim;
  const name = getClaimName(claim);
  const action = claim.finished_at ? "start" : "stop";
  return (
    <tr data-claim={claim.id}>
      <Td>
        <Link to={`/gpus/claims/${claim.id}`} className="font-medium hover:underline">
          {name}
        </Link>
        <ProjectBadge project={claim.project} className="ml-2 align-middle" />
        <p className="truncate font-mono text-xs text-muted">{describeProgram(spec.container).slice(0, 300)}</p>
      </Td>
      <Td>
        <PhaseBadge claim={claim} />
        {status.reason && (
          <p title={status.reason} className="mt-1 line-clamp-2 text-xs text-muted wrap-anywhere">
            <InlineCode text={status.reason} />
          </p>
        )}
      </Td>
      <Td className="wrap-anywhere">
        {status.node_name}
        {status.devices.length > 0 && <p className="font-mono text-xs text-muted">{formatGrants(status.devices)}</p>}
      </Td>
      <Td className="text-[13px] text-muted">
        <Limits resources={spec.container.resources} />
      </Td>
      <Td className="text-[13px] text-muted">
        <RelativeTime time={claim.created_at} />
      </Td>
      <Td data-actions className="text-right">
        <Can action="task.manage" project={claim.project}>
          <IconButton size="sm" label={t(`${action}.named`, { name })} onClick={() => onAction({ action, claim })}>
            {action === "start" ? <Play /> : <CircleStop />}
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}
