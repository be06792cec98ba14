import { ScrollText } from "lucide-react";
import { Checkbox, CopyCliCommand, EmptyState, Page, Problem, Select, Spinner, StatusDot } from "@/components";
import { LogViewer, STREAM_TONES } from "@/components/logs";
import { useT as useLogsT } from "@/features/logs/locales";
import { useQueryParam } from "@/lib/hooks";
import { LEVELS } from "./entries";
import { HostHeader } from "./HostHeader";
import { useT } from "./locales";
import { useNodeLog } from "./useNodeLog";

/** Follow the node's own log. */
export default function NodeLogPage() {
  const t = useT();
  const tLogs = useLogsT();
  const [levelText, setLevel] = useQueryParam("level", "debug");
  const [requestsText, setRequests] = useQueryParam("requests");
  const [search, setSearch] = useQueryParam("q");
  const level = LEVELS.find((each) => each === levelText) ?? "debug";
  const requests = requestsText === "true";
  const log = useNodeLog({ level, requests });
  const command = ["node", "logs", "--follow", ...(level === "debug" ? [] : ["--level", level])];
  return (
    <Page>
      <HostHeader
        description={t("log.description")}
        actions={<CopyCliCommand args={requests ? [...command, "--requests"] : command} />}
      />
      {!!log.error && <Problem error={log.error} />}
      <LogViewer
        label={t("log.title")}
        lines={log.lines}
        fileName="node.log"
        initialSearch={search}
        onSearchChange={setSearch}
        className="min-h-[28rem] flex-1"
        controls={
          <div className="flex items-center gap-3 max-sm:order-last max-sm:w-full">
            <Select aria-label={t("log.level")} value={level} onChange={(event) => setLevel(event.target.value)}>
              {LEVELS.map((each) => (
                <option key={each} value={each}>
                  {t(`log.levels.${each}`)}
                </option>
              ))}
            </Select>
            <Checkbox
              label={t("log.requests")}
              checked={requests}
              onCheckedChange={(checked) => setRequests(checked ? "true" : "")}
            />
          </div>
        }
        status={
          <span role="status" className="flex items-center gap-1.5">
            <StatusDot tone={STREAM_TONES[log.state]} />
            {tLogs(`states.${log.state}`)}
          </span>
        }
        empty={
          log.state === "connecting" ? (
            <Spinner />
          ) : (
            <EmptyState icon={ScrollText} title={t("log.empty")} description={t("log.emptyHint")} />
          )
        }
      />
    </Page>
  );
}
