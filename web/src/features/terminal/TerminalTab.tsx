import { SquareTerminal } from "lucide-react";
import { useState } from "react";
import { Card, EmptyState, Input, Page, Select } from "@/components";
import { useApp } from "@/features/app/queries";
import { useQueryParam } from "@/lib/hooks";
import { splitCommand } from "./command";
import { useT } from "./locales";
import { TerminalCard, useTerminal } from "./TerminalCard";

/** Run a shell or another command in one of an application's instances. */
export default function TerminalTab() {
  const t = useT();
  const { name: app, components } = useApp();
  const instances = components.flatMap((each) => each.instances).filter((each) => each.state === "running");
  const [name, setName] = useQueryParam("instance");
  const [component] = useQueryParam("component");
  // The command is never read from the address, and never starts by itself: a link must not be able to run one.
  const [line, setLine] = useState("sh");
  const terminal = useTerminal();
  const { active, status, target } = terminal;
  const instance =
    instances.find((each) => each.name === name) ??
    instances.find((each) => each.component === component) ??
    instances[0];
  const command = splitCommand(line) ?? [];
  const next = instance && {
    path: `/api/v1/apps/${encodeURIComponent(app)}/components/${encodeURIComponent(instance.component)}/exec`,
    request: { command, instance: instance.name },
  };

  if (!instance && status.state === "idle") {
    return (
      <Card>
        <EmptyState icon={SquareTerminal} title={t("empty")} description={t("emptyHint")} />
      </Card>
    );
  }
  return (
    <Page>
      <TerminalCard
        terminal={terminal}
        next={command.length ? next : undefined}
        onConnect={() => instance && setName(instance.name)}
        placeholder={{ title: t("idle"), description: t("idleHint") }}
        cli={instance && ["exec", "-a", app, "--instance", instance.name, instance.component, ...command]}
        className="flex-1"
      >
        <Select
          aria-label={t("instance")}
          className="max-sm:w-full sm:min-w-64"
          disabled={active}
          value={active ? target?.request.instance : (instance?.name ?? "")}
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
        {!command.length && <span className="order-last text-xs text-danger">{t("unbalanced")}</span>}
      </TerminalCard>
    </Page>
  );
}
