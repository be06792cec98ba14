import { useQuery } from "@tanstack/react-query";
import { MousePointerClick } from "lucide-react";
import { useState } from "react";
import { Badge, Card, EmptyState, toast } from "@/components";
import { ComponentGraph, formatStackName, type GraphEdge, type GraphNode } from "@/components/graph";
import { useQueryParam } from "@/lib/hooks";
import { AddDialog } from "./AddDialog";
import { ComponentCard } from "./ComponentCard";
import {
  type ApplyChanges,
  type Changes,
  type Component,
  connect,
  type Draft,
  disconnect,
  findCycle,
  findFreeName,
  removeComponent,
} from "./changes";
import { Dependencies } from "./Dependencies";
import { useT } from "./locales";
import { IMAGE_KEY, Palette } from "./Palette";
import { catalogQuery } from "./queries";

interface GraphEditorProps {
  draft: Draft;
  apply: ApplyChanges;
  /** Return what to show on a component besides its name and kind. */
  decorate?: (name: string) => Partial<GraphNode>;
}

/** Edit a draft as a graph: add components from a palette, connect, edit and remove them. */
export function GraphEditor({ draft, apply, decorate }: GraphEditorProps) {
  const t = useT();
  const services = useQuery(catalogQuery).data?.services ?? [];
  const [selected, select] = useQueryParam("component");
  const [adding, setAdding] = useState<{ onto?: string }>();
  const component = draft.components.find(({ name }) => name === selected);
  const taken = [...draft.components.map(({ name }) => name), ...draft.removed];
  const change = (patch: Changes) => apply(patch).catch(toast.error);

  async function addComponent(name: string, fields: Record<string, string>, onto?: string) {
    const own = Object.fromEntries(Object.entries(fields).map(([field, value]) => [`${name}.${field}`, value]));
    await apply({ ...own, ...(onto && connect([], { from: onto, to: name }, "healthy")) });
    select(name);
  }

  function addFromPalette(key: string, onto?: string) {
    const service = services.find((each) => each.key === key);
    if (service) addComponent(findFreeName(key, taken), { add: service.image }, onto).catch(toast.error);
    else if (key === IMAGE_KEY) setAdding({ onto });
  }

  const exists = (edge: GraphEdge) => draft.edges.some(({ from, to }) => from === edge.from && to === edge.to);
  function onConnect(edge: GraphEdge, condition?: string) {
    if (!condition && exists(edge)) return;
    const cycle = !condition && findCycle(draft.edges, edge);
    if (cycle) {
      const where = cycle.join(" → ");
      return toast.error({ code: "DependencyCycle", detail: t("cycle"), hint: t("cycleHint"), where });
    }
    const isJob = draft.components.some(({ name, kind }) => name === edge.to && kind === "job");
    change(connect(draft.detected_edges, edge, condition ?? (isJob ? "completed" : "healthy")));
  }
  const onDisconnect = (edge: GraphEdge) => change(disconnect(draft.detected_edges, edge));

  function toNode({ name, kind, image, framework, language, ports: [port] }: Component): GraphNode {
    const isBlocked = [...draft.problems, ...draft.missing].some((each) => each.component === name);
    const summary = port ? `${port.port}/${port.protocol}` : t("noPort");
    return {
      name,
      kind,
      detail: image ?? formatStackName(framework ?? language),
      ...(decorate?.(name) ?? { badge: <Badge>{summary}</Badge> }),
      ...(isBlocked && { tone: "danger", badge: <Badge tone="danger">{t("needsAttention")}</Badge> }),
    };
  }

  return (
    <div className="grid items-start gap-4 lg:grid-cols-[minmax(0,1fr)_22rem]">
      <Card>
        <Palette services={services} onAdd={addFromPalette} />
        <ComponentGraph
          nodes={draft.components.map(toNode)}
          edges={draft.edges}
          selected={selected}
          onSelect={select}
          editing={{
            canConnect: (edge) => !exists(edge) && !findCycle(draft.edges, edge),
            onConnect,
            onDisconnect,
            onRemove: (name) => change(removeComponent(draft.overrides, name)),
            onDrop: addFromPalette,
          }}
          className="h-[26rem] lg:h-[max(26rem,100dvh-25rem)]"
        />
      </Card>
      {component ? (
        <ComponentCard key={component.name} draft={draft} component={component} apply={apply}>
          <Dependencies draft={draft} name={component.name} onConnect={onConnect} onDisconnect={onDisconnect} />
        </ComponentCard>
      ) : (
        <Card>
          <EmptyState icon={MousePointerClick} title={t("selectTitle")} description={t("selectDescription")} />
          <ul className="flex list-disc flex-col gap-1.5 border-t py-3 pr-4 pl-8 text-[13px] text-muted">
            <li>{t("tip.add")}</li>
            <li>{t("tip.connect")}</li>
            <li>{t("tip.keyboard")}</li>
          </ul>
        </Card>
      )}
      {adding && (
        <AddDialog
          taken={taken}
          onAdd={(name, fields) => addComponent(name, fields, adding.onto)}
          onClose={() => setAdding(undefined)}
        />
      )}
    </div>
  );
}
