import { ScrollText } from "lucide-react";
import { useCallback, useMemo } from "react";
import { Link, useSearchParams } from "react-router";
import { Alert, CopyCliCommand, EmptyState, Page, Problem, Select, Spinner, StatusDot } from "@/components";
import { type LogLine, type LogStream, LogViewer, MAX_LINES, STREAM_TONES, useLogStream } from "@/components/logs";
import { useApp } from "@/features/app/queries";
import { getDeploymentPath } from "@/features/deployments/follow";
import { formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { useT } from "./locales";

const TAILS = [1000, 10_000, MAX_LINES] as const;
const MAX_CLI_TAIL = 10_000;
const PERIODS_S = { all: 0, "15m": 900, "1h": 3600, "24h": 86_400, "7d": 604_800 };
const PERIODS = Object.keys(PERIODS_S) as (keyof typeof PERIODS_S)[];

/** Follow the logs of an application's instances, after the retained lines of former instances and jobs. */
export default function LogsTab() {
  const t = useT();
  const view = useApp();
  const app = view.name;
  const [params, setParams] = useSearchParams();
  const component = params.get("component") ?? "";
  const [instance, setInstance] = useQueryParam("instance");
  const [stream, setStream] = useQueryParam("stream");
  const [search, setSearch] = useQueryParam("q");
  const [tailText, setTail] = useQueryParam("tail", String(TAILS[0]));
  const tail = TAILS.find((each) => String(each) === tailText) ?? TAILS[0];
  const [periodText, setPeriod] = useQueryParam("since", "all");
  const period = PERIODS.find((each) => each === periodText) ?? "all";
  const log = useLogStream({ app, component, tail, ageSeconds: PERIODS_S[period] });

  // Former instances and jobs are known only from their lines.
  const logged = useMemo(() => listSources(log.lines), [log.lines]);
  const names = [...new Set([...view.components.map((each) => each.name), ...logged.components])].join(" ");
  const components = useMemo(() => names.split(" ").filter(Boolean), [names]);
  const sources = useMemo(() => (component ? [component] : components), [component, components]);
  const instances = view.components
    .filter((each) => !component || each.name === component)
    .flatMap((each) => each.instances.map(({ name }) => name))
    .concat(logged.instances);
  const filter = useCallback(
    (line: LogLine) => (!instance || line.instance === instance) && (!stream || line.stream === stream),
    [instance, stream],
  );
  function setComponent(name: string) {
    const kept = [...params].filter(([key]) => key !== "component" && key !== "instance");
    setParams(name ? [["component", name], ...kept] : kept, { replace: true });
  }
  const failure = view.deployment?.failure;

  return (
    <Page>
      {view.deployment && failure?.component && failure.log.length > 0 && (
        <Alert
          tone="warning"
          title={t("failed", { component: failure.component })}
          action={
            <Link className="link" to={getDeploymentPath(view.deployment.id)}>
              {t("viewDeployment")}
            </Link>
          }
        />
      )}
      <Problems log={log} />
      <LogViewer
        key={`${app}/${component}/${tail}/${period}`}
        label={t("label", { app })}
        lines={log.lines}
        fileName={`${[app, component].filter(Boolean).join("-")}.log`}
        filter={instance || stream ? filter : undefined}
        sources={sources}
        initialSearch={search}
        onSearchChange={setSearch}
        className="min-h-[28rem] flex-1"
        controls={
          <div className="grid grid-cols-2 gap-2 max-sm:order-last max-sm:w-full sm:flex">
            <Choice
              label={t("component")}
              all={t("allComponents")}
              value={component}
              options={components}
              onChange={setComponent}
            />
            <Choice
              label={t("instance")}
              all={t("allInstances")}
              value={instance}
              options={instances}
              onChange={setInstance}
            />
            <Choice
              label={t("stream")}
              all={t("allStreams")}
              value={stream}
              options={["stdout", "stderr"]}
              onChange={setStream}
            />
            <Select aria-label={t("since")} value={period} onChange={(event) => setPeriod(event.target.value)}>
              {PERIODS.map((each) => (
                <option key={each} value={each}>
                  {t(`periods.${each}`)}
                </option>
              ))}
            </Select>
            <Select
              aria-label={t("tail")}
              title={t("tail")}
              value={tail}
              onChange={(event) => setTail(event.target.value)}
            >
              {TAILS.map((each) => (
                <option key={each} value={each}>
                  {t("last", { total: formatNumber(each) })}
                </option>
              ))}
            </Select>
          </div>
        }
        status={
          <>
            <span role="status" className="flex items-center gap-1.5">
              <StatusDot tone={STREAM_TONES[log.state]} />
              {t(`states.${log.state}`)}
            </span>
            {log.truncated && <span>{t("limited")}</span>}
            <CopyCliCommand
              className="max-sm:hidden"
              args={[
                ...[
                  "logs",
                  app,
                  ...(component ? ["-c", component] : []),
                  "--follow",
                  "--tail",
                  Math.min(tail, MAX_CLI_TAIL),
                ],
                ...(period === "all" ? [] : ["--since", period]),
              ]}
            />
          </>
        }
        empty={
          log.state === "connecting" ? (
            <Spinner />
          ) : (
            <EmptyState
              icon={ScrollText}
              title={t(log.state === "ended" ? "stopped" : "empty")}
              description={t(log.state === "ended" ? "stoppedHint" : "emptyHint")}
            />
          )
        }
      />
    </Page>
  );
}

function listSources(lines: readonly LogLine[]): { components: string[]; instances: string[] } {
  const found = new Map<string, string>();
  for (const { instance, component } of lines) if (instance && component) found.set(instance, component);
  return { components: [...found.values()], instances: [...found.keys()].reverse() };
}

function Problems({ log }: { log: LogStream }) {
  const t = useT();
  if (log.error) return <Problem error={log.error} />;
  if (!log.problems.length) return null;
  return (
    <Alert tone="warning" title={t("unreadable")}>
      {log.problems.map(({ instance, code, message }) => (
        <p key={instance}>
          {message} <code className="text-xs">{`${code} · ${instance}`}</code>
        </p>
      ))}
    </Alert>
  );
}

interface ChoiceProps {
  label: string;
  all: string;
  value: string;
  options: readonly string[];
  onChange: (value: string) => void;
}

function Choice({ label, all, value, options, onChange }: ChoiceProps) {
  return (
    <Select aria-label={label} value={value} className="sm:max-w-44" onChange={(event) => onChange(event.target.value)}>
      <option value="">{all}</option>
      {[...new Set([...options, value])].filter(Boolean).map((option) => (
        <option key={option}>{option}</option>
      ))}
    </Select>
  );
}
