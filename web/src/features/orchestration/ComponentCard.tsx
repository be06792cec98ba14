import { Pencil, Trash2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { Badge, Button, Card, IconButton, toast } from "@/components";
import { formatStackName, KindIcon, useKindLabel } from "@/components/graph";
import { formatBytes, formatCores, formatPercent } from "@/lib/format";
import { type ApplyChanges, type Component, type Draft, removeComponent } from "./changes";
import { EditDialog } from "./EditDialog";
import { type Evidence, FIELDS, findEvidence, formatLocation, isOverride, listEvidence } from "./fields";
import { useT } from "./locales";

interface ComponentCardProps {
  draft: Draft;
  component: Component;
  apply: ApplyChanges;
  /** Shown instead of the list of dependencies. */
  children?: ReactNode;
  className?: string;
}

/** Show the facts of a component, each with its evidence, and offer to correct them. */
export function ComponentCard({ draft, component, apply, children, className }: ComponentCardProps) {
  const t = useT();
  const getKindLabel = useKindLabel();
  const [editing, setEditing] = useState(false);
  const { name, build, health, resources, ports } = component;
  const find = (...fields: string[]) =>
    findEvidence(
      draft,
      fields.map((field) => (field ? `${name}.${field}` : name)),
    );
  const port = ports.map((each) => `${each.port}/${each.protocol}`).join(", ");
  const stack = [component.language, component.framework].map(formatStackName).filter(Boolean).join(" · ");
  const command = FIELDS.command.read(component);
  const check = health?.type === "http" ? `GET ${health.path}` : health?.command.join(" ") || health?.type;
  const evidence = listEvidence(draft, name).filter((each) => !isOverride(each));
  return (
    <Card role="group" aria-label={name} className={className}>
      <div className="flex items-center gap-2.5 border-b py-2.5 pr-2 pl-4">
        <KindIcon kind={component.kind} />
        <div className="min-w-0 flex-1">
          <h2 className="truncate font-semibold leading-4.5">{name}</h2>
          <p className="text-xs text-muted">{getKindLabel(component.kind)}</p>
        </div>
        <Button size="sm" aria-label={t("editName", { name })} onClick={() => setEditing(true)}>
          <Pencil />
          {t("edit")}
        </Button>
        <IconButton
          size="sm"
          label={t("removeName", { name })}
          className="-ml-1.5"
          onClick={() => apply(removeComponent(draft.overrides, name)).catch(toast.error)}
        >
          <Trash2 />
        </IconButton>
      </div>
      <dl className="flex flex-col gap-2 px-4 py-3 text-[13px]">
        {build ? (
          <Fact label={t("fact.source")} evidence={find("build", "root", "")} mono>
            {build.dockerfile ?? `${component.root}/`}
          </Fact>
        ) : (
          <Fact label={t("field.image")} evidence={find("image", "")} mono>
            {component.image}
          </Fact>
        )}
        {stack && (
          <Fact label={t("fact.stack")} evidence={find("framework", "language")}>
            {stack}
          </Fact>
        )}
        {command && (
          <Fact label={t("fact.command")} evidence={find("command", "start_command")} mono>
            {command}
          </Fact>
        )}
        {port && (
          <Fact label={t("field.port")} evidence={find("port", "publish", "ports")}>
            {port} {ports.some(({ publish }) => publish !== "no") && <Badge tone="info">{t("published")}</Badge>}
          </Fact>
        )}
        {check && check !== "none" && (
          <Fact label={t("fact.health")} evidence={find("health.path", "health")} mono>
            {check}
          </Fact>
        )}
        <Fact label={t("fact.resources")} evidence={find("cpu", "memory", "replicas", "resources")}>
          {component.replicas !== 1 && `${component.replicas} × `}
          {formatCores(resources.cpu_millis / 1000)} · {formatBytes(resources.memory_bytes)}
        </Fact>
        {component.volumes.map(({ path }) => (
          <Fact key={path} label={t("fact.volume")} evidence={find("volumes")} mono>
            {path}
          </Fact>
        ))}
        {component.env.length > 0 && (
          <Fact label={t("variables")} mono>
            <span className="line-clamp-3">{component.env.map((variable) => variable.name).join(", ")}</span>
          </Fact>
        )}
        {!children &&
          draft.edges
            .filter(({ from }) => from === name)
            .map(({ to }, index) => (
              <Fact
                key={to}
                label={t("dependsOn")}
                repeated={index > 0}
                evidence={findEvidence(draft, [`${name}->${to}`])}
              >
                {to}
              </Fact>
            ))}
      </dl>
      {children}
      {evidence.length > 0 && (
        <details className="mt-auto border-t text-xs">
          <summary className="px-4 py-2 text-muted hover:text-fg">{t("evidence", { count: evidence.length })}</summary>
          <ul className="flex flex-col gap-2 px-4 pb-3">
            {evidence.map((each, index) => (
              <li key={index} className="wrap-anywhere">
                <span className="mr-2 font-medium">{each.fact}</span>
                {each.value}
                <p className="text-muted">
                  <span className="font-mono">{formatLocation(each)}</span> ·{" "}
                  {t("confidence", { percent: formatPercent(each.confidence), detector: each.detector })}
                </p>
              </li>
            ))}
          </ul>
        </details>
      )}
      {editing && <EditDialog draft={draft} component={component} apply={apply} onClose={() => setEditing(false)} />}
    </Card>
  );
}

interface FactProps {
  label: string;
  evidence?: Evidence;
  mono?: boolean;
  /** Hide the label, because the fact above has the same. */
  repeated?: boolean;
  children: ReactNode;
}

function Fact({ label, evidence, mono, repeated, children }: FactProps) {
  const t = useT();
  return (
    <div className="grid grid-cols-[5.25rem_minmax(0,1fr)] items-baseline gap-x-2">
      <dt className="text-muted">
        <span className={repeated ? "sr-only" : undefined}>{label}</span>
      </dt>
      <dd className="flex flex-wrap items-baseline justify-between gap-x-3">
        <span className={mono ? "font-mono text-xs wrap-anywhere" : "wrap-anywhere"}>{children}</span>
        {evidence && isOverride(evidence) && <Badge tone="accent">{t("overridden")}</Badge>}
        {evidence && !isOverride(evidence) && (
          <span className="ml-auto text-xs text-muted wrap-anywhere" title={evidence.value}>
            {evidence.fact.includes("->") && !evidence.line ? evidence.value : formatLocation(evidence)}
            {evidence.confidence < 0.8 && <span className="ml-1.5 font-medium text-warning">{t("guess")}</span>}
          </span>
        )}
      </dd>
    </div>
  );
}
