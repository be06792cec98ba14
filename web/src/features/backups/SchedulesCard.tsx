import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import {
  Badge,
  Button,
  Card,
  CardHeader,
  EmptyState,
  IconButton,
  ProjectBadge,
  QueryState,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { useT } from "./locales";
import { type Schedule, schedulesQuery } from "./queries";
import { RETENTION_RULES } from "./RecurrenceFields";
import { ScheduleDialog } from "./ScheduleDialog";

/** List the backup schedules, or the one of `app`. */
export function SchedulesCard({ app }: { app?: string }) {
  const t = useT();
  const query = useQuery({ ...schedulesQuery, select: (all) => all.filter((each) => !app || each.app === app) });
  const [edited, setEdited] = useState<{ schedule?: Schedule }>();
  const addButton = !(app && query.data?.length) && (
    <Can action="backup.manage">
      <Button size="sm" disabled={!query.data} onClick={() => setEdited({})}>
        <Plus />
        {t("schedules.add")}
      </Button>
    </Can>
  );
  return (
    <Card>
      <CardHeader title={t("schedules.title")} description={t("schedules.description")} actions={addButton} />
      <QueryState query={query}>
        {(schedules) =>
          schedules.length ? (
            <Table stacked label={t("schedules.title")}>
              <thead>
                <tr>
                  <Th>{t("owner")}</Th>
                  <Th>{t("schedules.when")}</Th>
                  <Th>{t("schedules.next")}</Th>
                  <Th>{t("target")}</Th>
                  <Th>{t("schedules.retention")}</Th>
                  <Th className="w-12">
                    <span className="sr-only">{t("actions")}</span>
                  </Th>
                </tr>
              </thead>
              <tbody>
                {schedules.map((schedule) => (
                  <ScheduleRow key={schedule.app} schedule={schedule} onEdit={() => setEdited({ schedule })} />
                ))}
              </tbody>
            </Table>
          ) : (
            <EmptyState className="py-5" title={t("schedules.empty")} />
          )
        }
      </QueryState>
      {edited && (
        <ScheduleDialog
          owner={app}
          schedule={edited.schedule}
          all={query.data ?? []}
          onClose={() => setEdited(undefined)}
        />
      )}
    </Card>
  );
}

function ScheduleRow({ schedule, onEdit }: { schedule: Schedule; onEdit: () => void }) {
  const t = useT();
  const { app, project, retention } = schedule;
  const kept = RETENTION_RULES.filter((rule) => retention[rule]).map((rule) =>
    t(`schedules.kept.${rule}`, { number: retention[rule] }),
  );
  return (
    <tr data-schedule={app}>
      <Td className="font-medium">
        {app}
        <ProjectBadge project={project} className="ml-2 align-middle" />
      </Td>
      <Td>{t("schedules.every", { count: schedule.every_hours, time: schedule.at })}</Td>
      <Td className="text-[13px]">
        {schedule.enabled ? <RelativeTime time={schedule.next_due_at} /> : <Badge>{t("schedules.off")}</Badge>}
      </Td>
      <Td className="text-[13px] text-muted">{schedule.target}</Td>
      <Td className="text-[13px] text-muted">{kept.join(" · ")}</Td>
      <Td data-actions className="text-right">
        <Can action="backup.manage" project={project}>
          <IconButton size="sm" label={t("schedules.edit", { name: app })} onClick={onEdit}>
            <Pencil />
          </IconButton>
        </Can>
      </Td>
    </tr>
  );
}
