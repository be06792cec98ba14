import { useMemo } from "react";
import { CopyCliCommand, EmptyState, Problem, Select, Spinner } from "@/components";
import { type LogLine, LogViewer } from "@/components/logs";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";
import type { Task } from "./tasks";
import { useTaskLog } from "./useTaskLog";

interface TaskLogProps {
  task: Pick<Task, "id" | "attempts" | "finished_at">;
  kind: "task" | "vm" | "claim";
}

/** Show the output of a task or claim as it arrives. With several attempts, each line names its own. */
export function TaskLog({ task, kind }: TaskLogProps) {
  const t = useT();
  const log = useTaskLog(task.id);
  const [attempt, setAttempt] = useQueryParam("attempt");
  const [search, setSearch] = useQueryParam("search");
  // A claim keeps only its last attempts, but the output of all.
  const count = task.attempts.at(-1)?.number ?? 0;
  const sources = useMemo(() => Array.from({ length: count }, (_, index) => `#${index + 1}`), [count]);
  const chosen = sources.includes(`#${attempt}`) ? attempt : "";
  const filter = useMemo(() => (chosen ? (line: LogLine) => line.component === `#${chosen}` : undefined), [chosen]);
  const isLoading = log.state === "connecting" || (log.state === "live" && !!task.finished_at);
  const silence = log.state === "ended" ? "log.none" : count ? "log.waiting" : "log.notStarted";
  return (
    <>
      {!!log.error && <Problem error={log.error} />}
      <LogViewer
        title={t(kind === "vm" ? "log.console" : "log.title")}
        label={t("log.title")}
        lines={log.lines}
        sources={sources}
        filter={filter}
        fileName={`${task.id}.log`}
        initialSearch={search}
        onSearchChange={setSearch}
        maxRows={20}
        status={log.truncated && t("log.truncated")}
        empty={isLoading ? <Spinner className="m-8" /> : <EmptyState title={t(silence)} className="py-7" />}
        controls={
          <>
            {count > 1 && (
              <Select
                aria-label={t("attempts.attempt")}
                value={chosen}
                onChange={(event) => setAttempt(event.target.value)}
              >
                <option value="">{t("log.allAttempts")}</option>
                {task.attempts.map(({ number }) => (
                  <option key={number} value={number}>
                    {t("attempts.number", { number })}
                  </option>
                ))}
              </Select>
            )}
            <CopyCliCommand
              compact
              className="max-sm:hidden"
              args={[kind === "claim" ? "claims" : "tasks", "logs", task.id, !task.finished_at && "--follow"]}
            />
          </>
        }
      />
    </>
  );
}
