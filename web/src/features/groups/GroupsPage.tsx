import { useQuery } from "@tanstack/react-query";
import { LogIn, LogOut, Plus, UserPlus, Users } from "lucide-react";
import { useState } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  EmptyState,
  LoadingState,
  Page,
  QueryState,
  RelativeTime,
  StatusBadge,
} from "@/components";
import { membersQuery } from "@/features/scheduling/queries";
import { SchedulingHeader } from "@/features/scheduling/SchedulingHeader";
import { useLanguage } from "@/i18n";
import { formatDateTime } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { CreateGroupDialog, InviteDialog, MembershipDialog, type PendingAction } from "./GroupDialogs";
import { useT } from "./locales";
import { type Group, groupsQuery } from "./queries";

/** The leader's queue is not stored, so it changes without a notice. */
const QUEUE_INTERVAL_MS = 3000;

/** Show this node's groups and invitations. `?dialog=create` opens the dialog that creates a group. */
export default function GroupsPage() {
  const t = useT();
  const query = useQuery({
    ...groupsQuery,
    refetchInterval: ({ state }) => (state.data?.length ? QUEUE_INTERVAL_MS : false),
  });
  const isAlone = useQuery(membersQuery).data?.own.role === "none";
  const [dialog, setDialog] = useQueryParam("dialog");
  const [pending, setPending] = useState<PendingAction>();
  const close = () => setPending(undefined);
  const createButton = (variant?: "primary") => (
    <Can action="group.manage">
      <Button variant={variant} disabled={isAlone} onClick={() => setDialog("create")}>
        <Plus />
        {t("create.label")}
      </Button>
    </Can>
  );
  const networkLink = (
    <Button asChild>
      <Link to="/network">{t("openNetwork")}</Link>
    </Button>
  );
  return (
    <Page>
      <SchedulingHeader actions={createButton("primary")} />
      <QueryState query={query} loading={<LoadingState className="p-0" />}>
        {(groups) =>
          groups.length ? (
            groups.map((group) => <GroupCard key={group.id} group={group} onAction={setPending} />)
          ) : (
            <Card>
              <EmptyState
                icon={Users}
                title={t(isAlone ? "needsNetwork" : "empty")}
                description={t("description")}
                action={isAlone ? networkLink : createButton()}
              />
            </Card>
          )
        }
      </QueryState>
      {dialog === "create" && (
        <Can action="group.manage">
          <CreateGroupDialog onClose={() => setDialog("")} />
        </Can>
      )}
      {pending &&
        (pending.action === "invite" ? (
          <InviteDialog group={pending.group} onClose={close} />
        ) : (
          <MembershipDialog action={pending.action} group={pending.group} onClose={close} />
        ))}
    </Page>
  );
}

function GroupCard({ group, onAction }: { group: Group; onAction: (pending: PendingAction) => void }) {
  const t = useT();
  const language = useLanguage();
  const { name, members, max_members, leader, term, invitation_expires_at: expiry } = group;
  const isMember = group.state === "member";
  const isFull = members.length >= max_members;
  const [accept, exit] = isMember ? (["invite", "leave"] as const) : (["join", "decline"] as const);
  const summary = [
    t("size", { size: members.length, limit: max_members }),
    isFull && t("full"),
    leader ? t("ledBy", { name: leader, term }) : t("noLeader"),
  ];
  const actions = (
    <Can action="group.manage">
      <Button size="sm" disabled={isMember && isFull} onClick={() => onAction({ action: accept, group })}>
        {isMember ? <UserPlus /> : <LogIn />}
        {t(`${accept}.label`)}
      </Button>
      <Button size="sm" onClick={() => onAction({ action: exit, group })}>
        <LogOut />
        {t(`${exit}.label`)}
      </Button>
    </Can>
  );
  return (
    <Card role="group" aria-label={t("named", { name })}>
      <CardHeader title={name} description={summary.filter(Boolean).join(" · ")} actions={actions} />
      <div className="grid gap-x-8 gap-y-4 p-4 lg:grid-cols-2">
        <MemberList group={group} />
        {isMember ? (
          <GroupQueue group={group} />
        ) : (
          <Alert title={t("invitedBy", { name: group.invited_by })} className="self-start">
            {expiry && t("invitationExpires", { time: formatDateTime(expiry, language) })}
          </Alert>
        )}
      </div>
    </Card>
  );
}

function MemberList({ group }: { group: Group }) {
  const t = useT();
  return (
    <div className="min-w-0">
      <h3 className="text-xs font-medium text-muted">{t("members")}</h3>
      <ol className="divide-y">
        {group.members.map(({ node_id, name, status, is_leader, is_this_node }) => (
          <li key={node_id} data-member={name} className="flex flex-wrap items-center gap-2 py-2.5">
            <span className="font-medium wrap-anywhere">{name}</span>
            {is_leader && <Badge tone="accent">{t("leader")}</Badge>}
            {is_this_node && <Badge>{t("thisNode")}</Badge>}
            <StatusBadge status={status ?? "unknown"} className="ml-auto" />
          </li>
        ))}
      </ol>
    </div>
  );
}

function GroupQueue({ group: { queue, members, is_ordered } }: { group: Group }) {
  const t = useT();
  return (
    <div className="min-w-0">
      <h3 className="text-xs font-medium text-muted">{t("queue.title")}</h3>
      {!is_ordered && (
        <Alert tone="warning" className="mt-2">
          {t("queue.unordered")}
        </Alert>
      )}
      {is_ordered && !queue.length && <p className="py-2.5 text-muted">{t("queue.empty")}</p>}
      <ol className="divide-y empty:hidden">
        {queue.map(({ node_id, task_id, priority, submitted_at, waiting }, index) => {
          const member = members.find((each) => each.node_id === node_id);
          return (
            <li key={node_id} className="py-2.5">
              <div className="flex flex-wrap items-center gap-2 wrap-anywhere">
                <span className="text-muted tabular-nums">{index + 1}</span>
                <span className="font-medium">{member?.name ?? node_id}</span>
                {member?.is_this_node ? (
                  <Link to={`/scheduling/why/${task_id}`} className="link font-mono text-[13px]">
                    {task_id}
                  </Link>
                ) : (
                  <code className="text-[13px]">{task_id}</code>
                )}
                {index === 0 && <Badge tone="info">{t("queue.turn")}</Badge>}
              </div>
              <p className="mt-0.5 text-xs text-muted">
                {t("queue.entry", { priority, waiting })} · <RelativeTime time={submitted_at} />
              </p>
            </li>
          );
        })}
      </ol>
    </div>
  );
}
