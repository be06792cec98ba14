import { useQuery } from "@tanstack/react-query";
import { CircleStop, TimerReset } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import {
  Alert,
  Button,
  DescriptionList,
  InlineCode,
  PanelSection,
  Problem,
  QueryState,
  RelativeTime,
  SidePanel,
} from "@/components";
import { useConstraintItems } from "@/features/tasks/SpecCard";
import { CopyableId, formatGrants, WhyButton } from "@/features/tasks/TaskParts";
import { useLanguage } from "@/i18n";
import { formatDateTime } from "@/lib/format";
import { AllocationBadge, AllocationCapacity, getAllocationName, type PendingAction } from "./AllocationParts";
import { useT } from "./locales";
import { type Allocation, allocationQuery } from "./queries";

interface AllocationPanelProps {
  id: string;
  onAction: (pending: PendingAction) => void;
  onClose: () => void;
}

/** Show an allocation's node, devices, expiry and members. */
export function AllocationPanel({ id, onAction, onClose }: AllocationPanelProps) {
  const t = useT();
  const query = useQuery(allocationQuery(id));
  const allocation = query.data;
  const actions = allocation && (
    <>
      {allocation.status === "active" && (
        <Can action="task.manage" project={allocation.project}>
          <Button onClick={() => onAction({ action: "renew", allocation })}>
            <TimerReset />
            {t("renew.label")}
          </Button>
        </Can>
      )}
      {!allocation.ended_at && (
        <Can action="task.manage" project={allocation.project}>
          <Button onClick={() => onAction({ action: "release", allocation })}>
            <CircleStop />
            {t("release.label")}
          </Button>
        </Can>
      )}
      {(allocation.status === "pending" || allocation.provider_id) && (
        <WhyButton id={id} isWaiting={allocation.status === "pending"} />
      )}
    </>
  );
  return (
    <SidePanel
      title={allocation ? getAllocationName(allocation) : id}
      badge={allocation && <AllocationBadge allocation={allocation} />}
      actions={actions}
      onClose={onClose}
    >
      <QueryState query={query}>{(loaded) => <AllocationDetails allocation={loaded} />}</QueryState>
    </SidePanel>
  );
}

function AllocationDetails({ allocation }: { allocation: Allocation }) {
  const t = useT();
  const language = useLanguage();
  const { error, message, members, ended_at, expires_at } = allocation;
  const items = [
    { label: "ID", value: <CopyableId id={allocation.allocation_id} /> },
    { label: t("purpose"), value: allocation.task_type },
    { label: t("capacity"), value: <AllocationCapacity allocation={allocation} /> },
    { label: t("node"), value: allocation.node_name },
    { label: t("provider"), value: allocation.provider_id },
    { label: t("devices"), value: formatGrants(allocation.allocated_resources.devices) },
    { label: t("priority"), value: String(allocation.priority) },
    ...useConstraintItems(allocation.placement),
    { label: t("requester"), value: [...new Set([allocation.created_by, allocation.requester_id])].join(" · ") },
    { label: t("requested"), value: <RelativeTime time={allocation.created_at} /> },
    { label: t("expires"), value: !ended_at && expires_at && formatDateTime(expires_at, language) },
    { label: t("ended"), value: ended_at && <RelativeTime time={ended_at} /> },
  ];
  return (
    <>
      {error ? <Problem error={error} /> : message && <Alert title={<InlineCode text={message} />} />}
      <DescriptionList items={items.filter(({ value }) => value)} />
      {(members.length > 0 || !ended_at) && (
        <PanelSection title={t("members")}>
          {members.length ? (
            <ul className="flex flex-wrap gap-x-4 gap-y-2">
              {members.map((id) => (
                <li key={id}>
                  {/* A task's page redirects to that of a claim. */}
                  <Link to={`/tasks/${id}`} className="link font-mono text-[13px]">
                    {id}
                  </Link>
                </li>
              ))}
            </ul>
          ) : (
            <p className="text-[13px] text-muted">{t("noMembers")}</p>
          )}
        </PanelSection>
      )}
    </>
  );
}
