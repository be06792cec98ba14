import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { toProblem } from "@/api/errors";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardHeader,
  CopyButton,
  EmptyState,
  ExternalLink,
  InlineCode,
  RelativeTime,
  Skeleton,
} from "@/components";
import { describeFailure } from "@/i18n/errors";
import { useT } from "./locales";
import { providersQuery, taskQuery } from "./queries";
import { formatGrants, RunTime, StateBadge, TaskBadge, TaskSummary } from "./TaskParts";
import type { Task } from "./tasks";

const DEPENDENCY_ROWS = 10;

/** Show each attempt of a task or claim, newest first. `badge` is the state of the one without an outcome. */
export function AttemptsCard({
  task,
  badge,
}: {
  task: Pick<Task, "attempts" | "finished_at" | "own_volume">;
  badge: ReactNode;
}) {
  const t = useT();
  const volume = task.finished_at && task.attempts.at(-1)?.outcome === "succeeded" ? null : task.own_volume;
  const copy = volume?.checkpoints.at(-1);
  return (
    <Card role="region" aria-label={t("attempts.title")}>
      <CardHeader title={t("attempts.title")} />
      {volume?.copy_problem && (
        <Alert tone="warning" className="m-4">
          {volume.copy_problem}
        </Alert>
      )}
      {volume?.current && (
        <p className="border-b px-4 py-2.5 text-xs text-muted wrap-anywhere">
          {t("attempts.volume", { provider: volume.current.provider_id })}
          {copy && (
            <>
              {` · ${t("attempts.lastCopy")} `}
              <RelativeTime time={copy.time} />
            </>
          )}
        </p>
      )}
      {volume?.abandoned.map(({ key, provider_id }) => (
        <p key={key} className="border-b px-4 py-2.5 text-xs text-muted wrap-anywhere">
          <InlineCode text={t("attempts.oldVolume", { provider: provider_id, name: `iarnet-tasks/${key}` })} />
        </p>
      ))}
      {task.own_volume?.saved.slice(-1).map((key) => (
        <p key={key} className="border-b px-4 py-2.5 text-xs text-muted wrap-anywhere">
          <InlineCode text={t("attempts.savedVolume", { id: key.replace(/\/.*/, "") })} />
        </p>
      ))}
      {task.attempts.length === 0 && (
        <EmptyState title={t(task.finished_at ? "attempts.never" : "attempts.notYet")} className="py-6" />
      )}
      <ul className="divide-y empty:hidden">
        {task.attempts.toReversed().map((attempt) => (
          <li key={attempt.number} className="flex flex-col gap-1 px-4 py-2.5">
            <div className="flex items-center gap-2">
              <span className="font-medium">{t("attempts.number", { number: attempt.number })}</span>
              {attempt.outcome ? <StateBadge state={attempt.outcome} /> : badge}
              <span className="ml-auto text-[13px]">
                <RunTime attempt={attempt} />
              </span>
            </div>
            <p className="text-xs text-muted wrap-anywhere">
              {attempt.provider_id} · <RelativeTime time={attempt.assigned_at} />
              {attempt.devices.length > 0 && ` · ${formatGrants(attempt.devices)}`}
              {attempt.quote > 0 && ` · ${t("perHour", { price: attempt.quote })}`}
              {attempt.exit_code !== null && ` · ${t("exitCode")} ${attempt.exit_code}`}
              {attempt.is_retained && ` · ${t("attempts.retained", { instance: attempt.instance })}`}
            </p>
            {attempt.volume_note && <p className="text-xs wrap-anywhere">{attempt.volume_note}</p>}
            {attempt.error && attempt.outcome !== "stopped" && (
              <p className="text-xs wrap-anywhere">
                <InlineCode text={describeFailure(attempt.error)} />
              </p>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** Show the tasks that must succeed first, with their current states. */
export function DependenciesCard({ ids }: { ids: readonly string[] }) {
  const t = useT();
  const [limit, setLimit] = useState(DEPENDENCY_ROWS);
  return (
    <Card role="region" aria-label={t("fields.dependencies")}>
      <CardHeader title={t("fields.dependencies")} />
      <ul className="divide-y">
        {ids.slice(0, limit).map((id) => (
          <li key={id} className="flex min-h-14 items-center justify-between gap-4 px-4 py-2">
            <Dependency id={id} />
          </li>
        ))}
      </ul>
      {ids.length > limit && (
        <div className="flex justify-center border-t px-4 py-2">
          <Button size="sm" onClick={() => setLimit(limit + 2 * DEPENDENCY_ROWS)}>
            {t("showMore", { count: ids.length - limit })}
          </Button>
        </div>
      )}
    </Card>
  );
}

function Dependency({ id }: { id: string }) {
  const t = useT();
  const { data, error } = useQuery(taskQuery(id));
  const isDeleted = error && toProblem(error).status === 404;
  if (data && !isDeleted) {
    return (
      <>
        <TaskSummary task={data} />
        <TaskBadge task={data} />
      </>
    );
  }
  return (
    <>
      <code className="text-[13px]">{id}</code>
      {error ? <Badge>{isDeleted ? t("deleted") : toProblem(error).code}</Badge> : <Skeleton className="w-20" />}
    </>
  );
}

/** Show the addresses of a running task's forwarded ports. */
export function PortsCard({ task }: { task: Task }) {
  const t = useT();
  const attempt = task.attempts.at(-1);
  const ports = attempt && !attempt.finished_at ? attempt.ports.filter(({ host_port }) => host_port) : [];
  const providers = useQuery({ ...providersQuery, enabled: ports.length > 0 }).data;
  const host = providers?.find(({ id }) => id === attempt?.provider_id)?.host;
  if (!ports.length || !host) return null;
  return (
    <Card role="region" aria-label={t("fields.ports")}>
      <CardHeader title={t("fields.ports")} />
      <ul className="flex flex-wrap gap-x-8 gap-y-1 px-4 py-2.5">
        {ports.map(({ port, host_port, host_ip }) => {
          const name = host_ip && host_ip !== "0.0.0.0" ? host_ip : host;
          const address = `${name.includes(":") ? `[${name}]` : name}:${host_port}`;
          return (
            <li key={address} className="flex min-w-0 items-center gap-1.5">
              <span className="shrink-0 text-muted">{t("guestPort", { port })}</span>
              <ExternalLink href={`http://${address}`}>{address}</ExternalLink>
              <CopyButton text={address} />
            </li>
          );
        })}
      </ul>
    </Card>
  );
}
