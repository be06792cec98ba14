import { Plug, SquareTerminal, Unplug } from "lucide-react";
import { type FormEvent, useState } from "react";
import {
  Alert,
  Button,
  Card,
  CopyCliCommand,
  EmptyState,
  InlineCode,
  Input,
  Page,
  Problem,
  Select,
  StatusDot,
  type Tone,
} from "@/components";
import { useApp } from "@/features/app/queries";
import { useQueryParam } from "@/lib/hooks";
import { splitCommand } from "./command";
import { useT } from "./locales";
import type { ExecTarget, SessionStatus } from "./session";
import { TerminalScreen } from "./TerminalScreen";

// What a container runtime returns when it can't start the command.
const NOT_STARTED_CODES = [126, 127];

/** Run a shell or another command in one of an application's instances. */
export default function TerminalTab() {
  const t = useT();
  const { name: app, components } = useApp();
  const instances = components.flatMap((each) => each.instances).filter((each) => each.state === "running");
  const [name, setName] = useQueryParam("instance");
  const [component] = useQueryParam("component");
  // The command is never read from the address, and never starts by itself: a link must not be able to run one.
  const [line, setLine] = useState("sh");
  const [target, setTarget] = useState<ExecTarget>();
  const [status, setStatus] = useState<SessionStatus>({ state: "idle" });
  const instance =
    instances.find((each) => each.name === name) ??
    instances.find((each) => each.component === component) ??
    instances[0];
  const command = splitCommand(line) ?? [];
  const active = status.state === "connecting" || status.state === "connected";

  function submit(event: FormEvent) {
    event.preventDefault();
    setStatus({ state: active ? "closed" : "connecting" });
    if (active || !instance) return setTarget(undefined);
    setName(instance.name);
    setTarget({ app, component: instance.component, instance: instance.name, command });
  }

  if (!instance && status.state === "idle") {
    return (
      <Card>
        <EmptyState icon={SquareTerminal} title={t("empty")} description={t("emptyHint")} />
      </Card>
    );
  }
  return (
    <Page>
      {status.state === "failed" && <Problem error={status.error} />}
      {status.state === "exited" && NOT_STARTED_CODES.includes(status.code) && (
        <Alert tone="warning" title={<InlineCode text={t("missingCommand")} />} />
      )}
      <Card role="region" aria-label={t("label")} className="flex min-h-[28rem] flex-1 flex-col overflow-hidden">
        <form onSubmit={submit} className="flex flex-wrap items-center gap-2 border-b p-2">
          <Select
            aria-label={t("instance")}
            className="max-sm:w-full sm:min-w-64"
            disabled={active}
            value={active ? target?.instance : (instance?.name ?? "")}
            onChange={(event) => setName(event.target.value)}
          >
            {instances.map((each) => (
              <option key={`${each.provider_id}/${each.name}`} value={each.name}>
                {`${each.component} r${each.revision}-${each.replica} · ${each.provider_id}`}
              </option>
            ))}
          </Select>
          <Input
            aria-label={t("command")}
            aria-invalid={!command.length}
            className="flex-1 basis-32 font-mono"
            disabled={active}
            value={line}
            onChange={(event) => setLine(event.target.value)}
          />
          <Button
            type="submit"
            variant={active ? "secondary" : "primary"}
            disabled={!active && !(instance && command.length)}
          >
            {active ? <Unplug /> : <Plug />}
            {t(active ? "disconnect" : "connect")}
          </Button>
          {!command.length && <span className="text-xs text-danger">{t("unbalanced")}</span>}
        </form>
        <div className="relative grid min-h-0 flex-1 place-items-center">
          {status.state === "idle" ? (
            <EmptyState icon={SquareTerminal} title={t("idle")} description={t("idleHint")} />
          ) : (
            <TerminalScreen target={target} onStatus={setStatus} />
          )}
        </div>
        <div className="flex min-h-9 flex-wrap items-center gap-x-3 border-t py-1 pr-1.5 pl-4 text-xs text-muted">
          <span role="status" className="mr-auto flex items-center gap-1.5">
            <StatusDot tone={getTone(status)} />
            {t(`states.${status.state}`, status.state === "exited" ? { code: status.code } : {})}
          </span>
          {active && <span className="max-sm:hidden">{t("leave")}</span>}
          {instance && (
            <CopyCliCommand args={["exec", "-a", app, "--instance", instance.name, instance.component, ...command]} />
          )}
        </div>
      </Card>
    </Page>
  );
}

function getTone(status: SessionStatus): Tone {
  if (status.state === "connected") return "success";
  return status.state === "failed" || (status.state === "exited" && status.code !== 0) ? "danger" : "neutral";
}
