import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { CalendarClock, CircleStop, Plus, TimerReset } from "lucide-react";
import { useState } from "react";
import { Can, useCan } from "@/access";
import {
  Button,
  Card,
  CardHeader,
  Checkbox,
  CopyCliCommand,
  EmptyState,
  IconButton,
  InlineCode,
  Page,
  ProjectBadge,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { SchedulingHeader } from "@/features/scheduling/SchedulingHeader";
import { formatGrants } from "@/features/tasks/TaskParts";
import { describeFailure } from "@/i18n/errors";
import { useQueryParam } from "@/lib/hooks";
import { ReleaseDialog, RenewDialog, RequestDialog } from "./AllocationDialogs";
import { AllocationPanel } from "./AllocationPanel";
import { AllocationBadge, AllocationCapacity, getAllocationName, type PendingAction } from "./AllocationParts";
import { useT } from "./locales";
import { type Allocation, allocationsQuery } from "./queries";

/** Show the allocations. `?allocation=ID` opens one's details, and `?dialog=create` the dialog that requests one. */
export default function AllocationsPage() {
  const can = useCan();
  const t = useT();
  const [ended, setEnded] = useQueryParam("ended", "false");
  const [before, setBefore] = useQueryParam("before");
  const [openId, setOpenId] = useQueryParam("allocation");
  const [dialog, setDialog] = useQueryParam("dialog");
  const [pending, setPending] = useState<PendingAction>();
  const includesEnded = ended === "true";
  const query = useQuery({ ...allocationsQuery(includesEnded, before), placeholderData: keepPreviousData });
  const next = query.data?.next;
  const requestButton = (variant?: "primary") => (
    <Can action="task.run">
      <Button variant={variant} onClick={() => setDialog("create")}>
        <Plus />
        {t("request.title")}
      </Button>
    </Can>
  );
  const actions = (
    <>
      <Checkbox label={t("showEnded")} checked={includesEnded} onCheckedChange={(on) => setEnded(String(on))} />
      <CopyCliCommand compact args={["providers", "allocations", "ls", includesEnded && "--all"]} />
    </>
  );
  const ActionDialog = pending?.action === "renew" ? RenewDialog : ReleaseDialog;
  return (
    <Page>
      <SchedulingHeader actions={requestButton("primary")} />
      <Card>
        <CardHeader title={t("title")} actions={actions} />
        <QueryState query={query}>
          {({ allocations }) =>
            allocations.length ? (
              <AllocationTable allocations={allocations} onOpen={setOpenId} onAction={setPending} />
            ) : (
              <EmptyState
                icon={CalendarClock}
                title={t(includesEnded ? "empty" : "noneActive")}
                description={t("description")}
                action={requestButton()}
              />
            )
          }
        </QueryState>
        {(before || next) && (
          <div className="flex justify-end gap-2 border-t px-4 py-2">
            <Button size="sm" disabled={!before} onClick={() => setBefore("")}>
              {t("newest")}
            </Button>
            <Button size="sm" disabled={!next} onClick={() => setBefore(next ?? "")}>
              {t("older")}
            </Button>
          </div>
        )}
      </Card>
      {dialog === "create" && can("task.run") ? (
        <RequestDialog onRequested={setOpenId} onClose={() => setDialog("")} />
      ) : (
        openId && <AllocationPanel id={openId} onAction={setPending} onClose={() => setOpenId("")} />
      )}
      {pending && <ActionDialog allocation={pending.allocation} onClose={() => setPending(undefined)} />}
    </Page>
  );
}

interface RowActions {
  onOpen: (id: string) => void;
  onAction: (pending: PendingAction) => void;
}

function AllocationTable({ allocations, ...actions }: RowActions & { allocations: readonly Allocation[] }) {
  const t = useT();
  return (
    <Table stacked label={t("title")} className="sm:min-w-3xl sm:table-fixed">
      <thead>
        <tr>
          <Th>{t("allocation")}</Th>
          <Th className="w-1/4">{t("status")}</Th>
          <Th>{t("node")}</Th>
          <Th className="w-52">{t("capacity")}</Th>
          <Th className="w-32">{t("expires")}</Th>
          <Th className="w-24">
            <span className="sr-only">{t("actions")}</span>
          </Th>
        </tr>
      </thead>
      <tbody>
        {allocations.map((allocation) => (
          <AllocationRow key={allocation.allocation_id} allocation={allocation} {...actions} />
        ))}
      </tbody>
    </Table>
  );
}

function AllocationRow({ allocation, onOpen, onAction }: RowActions & { allocation: Allocation }) {
  const t = useT();
  const { allocation_id: id, task_type, status, ended_at, expires_at, allocated_resources } = allocation;
  const name = getAllocationName(allocation);
  const reason = describeFailure(allocation.error) || allocation.message;
  return (
    <tr data-allocation={id}>
      <Td className="wrap-anywhere">
        <button type="button" className="text-left font-medium hover:underline" onClick={() => onOpen(id)}>
          {name}
        </button>
        <ProjectBadge project={allocation.project} className="ml-2 align-middle" />
        {task_type && <p className="text-xs text-muted">{task_type}</p>}
      </Td>
      <Td>
        <AllocationBadge allocation={allocation} />
        {reason && (
          <p title={reason} className="mt-1 line-clamp-2 text-xs text-muted wrap-anywhere">
            <InlineCode text={reason} />
          </p>
        )}
      </Td>
      <Td className="wrap-anywhere">
        {allocation.node_name}
        <p className="font-mono text-xs text-muted">{formatGrants(allocated_resources.devices)}</p>
      </Td>
      <Td className="text-[13px] text-muted">
        <AllocationCapacity allocation={allocation} />
      </Td>
      <Td className="text-[13px] text-muted">
        {!ended_at && expires_at && (
          <>
            <span className="sm:hidden">{t("expires")} </span>
            <RelativeTime time={expires_at} />
          </>
        )}
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        {status === "active" && (
          <Can action="task.manage" project={allocation.project}>
            <IconButton
              size="sm"
              label={t("renew.named", { name })}
              onClick={() => onAction({ action: "renew", allocation })}
            >
              <TimerReset />
            </IconButton>
          </Can>
        )}
        {!ended_at && (
          <Can action="task.manage" project={allocation.project}>
            <IconButton
              size="sm"
              label={t("release.named", { name })}
              onClick={() => onAction({ action: "release", allocation })}
            >
              <CircleStop />
            </IconButton>
          </Can>
        )}
      </Td>
    </tr>
  );
}
