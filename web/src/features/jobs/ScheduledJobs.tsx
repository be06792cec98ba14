import { useMutation, useQuery } from "@tanstack/react-query";
import { CalendarClock, History, Pause, Play, StepForward } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Badge,
  Card,
  CardHeader,
  CopyCliCommand,
  EmptyState,
  IconButton,
  InlineCode,
  PageLink,
  ProjectBadge,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
  toast,
} from "@/components";
import { TaskBadge } from "@/features/tasks/TaskParts";
import { TaskTable } from "@/features/tasks/TaskTable";
import { useLanguage } from "@/i18n";
import { quoteArgument } from "@/lib/cli";
import { formatDuration } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import { formatJobName, type Job, jobsQuery, runsQuery } from "./queries";

/** List all scheduled jobs or those of `app`, and the runs of the selected one or else all runs of `app`. */
export function ScheduledJobs({ app }: { app?: string }) {
  const t = useT();
  const query = useQuery(jobsQuery(app));
  const [selectedName, select] = useQueryParam("job");
  const selected = query.data?.find((job) => formatJobName(job) === selectedName);
  const owner = selected?.app ?? app;
  return (
    <>
      <Card>
        <CardHeader
          title={t("title")}
          description={t("description")}
          actions={<CopyCliCommand args={["tasks", "jobs", "ls", app ?? "--all-apps"]} />}
        />
        <QueryState query={query}>
          {(jobs) =>
            jobs.length ? (
              <Table stacked label={t("title")}>
                <thead>
                  <tr>
                    <Th>{t("job")}</Th>
                    <Th>{t("schedule")}</Th>
                    <Th>{t("next")}</Th>
                    <Th>{t("last")}</Th>
                    <Th className="w-28">
                      <span className="sr-only">{t("actions")}</span>
                    </Th>
                  </tr>
                </thead>
                <tbody>
                  {jobs.map((job) => (
                    <JobRow key={formatJobName(job)} job={job} onSelect={() => select(formatJobName(job))} />
                  ))}
                </tbody>
              </Table>
            ) : (
              <EmptyState
                icon={CalendarClock}
                title={t("empty")}
                action={
                  app ? (
                    <PageLink to={`/apps/${app}/code`}>{t("emptyAction")}</PageLink>
                  ) : (
                    <PageLink to="/apps">{t("chooseApp")}</PageLink>
                  )
                }
                description={<InlineCode text={t("emptyHint")} />}
              />
            )
          }
        </QueryState>
      </Card>
      {owner && (
        <Can action="task.read" project={selected?.project}>
          <RunsCard app={owner} job={selected?.name} />
        </Can>
      )}
    </>
  );
}

function JobRow({ job, onSelect }: { job: Job; onSelect: () => void }) {
  const t = useT();
  const language = useLanguage();
  const command = job.command.map(quoteArgument).join(" ");
  const timeout = job.timeout_s > 0 && t("timeout", { duration: formatDuration(job.timeout_s, language) });
  return (
    <tr data-job={formatJobName(job)}>
      <Td>
        <Link to={`/apps/${job.app}/jobs`} className="font-medium hover:underline">
          {formatJobName(job)}
        </Link>
        <ProjectBadge project={job.project} className="ml-2 align-middle" />
        <p title={command} className="line-clamp-2 max-w-sm font-mono text-xs text-muted wrap-anywhere">
          {[job.component, command].filter(Boolean).join(": ")}
        </p>
        {job.problem && (
          <p className="max-w-sm text-xs text-danger wrap-anywhere">
            <InlineCode text={t("problem", { problem: job.problem })} />
          </p>
        )}
      </Td>
      <Td>
        <code className="text-[13px]">{job.cron}</code>
        <p className="text-xs text-muted">
          {[job.timezone, t(`overlap.${job.overlap}`), timeout].filter(Boolean).join(" · ")}
        </p>
      </Td>
      <Td className="text-[13px]">
        {job.status === "active" ? <RelativeTime time={job.next_due_at} /> : <Badge>{t(`status.${job.status}`)}</Badge>}
      </Td>
      <Td className="text-[13px]">
        {job.last_run ? (
          <Link to={`/tasks/${job.last_run.id}`} className="inline-flex items-center gap-2">
            <TaskBadge task={job.last_run} />
            <RelativeTime time={job.last_run.created_at} className="text-muted" />
          </Link>
        ) : (
          <span className="text-muted">—</span>
        )}
      </Td>
      <Td data-actions className="whitespace-nowrap text-right">
        <Can action="app.operate" project={job.project}>
          <JobActions job={job} onTriggered={onSelect} />
        </Can>
        <IconButton size="sm" label={t("history", { name: formatJobName(job) })} onClick={onSelect}>
          <History />
        </IconButton>
      </Td>
    </tr>
  );
}

function JobActions({ job, onTriggered }: { job: Job; onTriggered: () => void }) {
  const t = useT();
  const name = formatJobName(job);
  const request = { params: { path: { app: job.app, job: job.name } } };
  const toggle = job.status === "paused" ? "resume" : "pause";
  const trigger = useMutation({
    mutationFn: () => unwrap(api.POST("/api/v1/apps/{app}/jobs/{job}/trigger", request)),
    onSuccess() {
      toast.success(t("triggered", { name }));
      onTriggered();
    },
    onError: (error) => toast.error(error),
  });
  const change = useMutation({
    mutationFn: () => unwrap(api.POST(`/api/v1/apps/{app}/jobs/{job}/${toggle}`, request)),
    onError: (error) => toast.error(error),
  });
  return (
    <>
      <IconButton
        size="sm"
        label={t("trigger", { name })}
        disabled={job.status === "stopped" || trigger.isPending}
        onClick={() => trigger.mutate()}
      >
        <Play />
      </IconButton>
      <IconButton size="sm" label={t(toggle, { name })} disabled={change.isPending} onClick={() => change.mutate()}>
        {toggle === "pause" ? <Pause /> : <StepForward />}
      </IconButton>
    </>
  );
}

function RunsCard({ app, job }: { app: string; job?: string }) {
  const t = useT();
  const query = useQuery(runsQuery(app, job));
  const title = job ? t("history", { name: `${app}/${job}` }) : t("recentRuns");
  return (
    <Card>
      <CardHeader title={title} actions={<CopyCliCommand args={["tasks", "jobs", "history", "-a", app, job]} />} />
      <QueryState query={query}>
        {(runs) =>
          runs.length ? <TaskTable label={title} tasks={runs} /> : <EmptyState icon={History} title={t("noRuns")} />
        }
      </QueryState>
    </Card>
  );
}
