import {
  BaseEdge,
  type Edge,
  EdgeLabelRenderer,
  type EdgeProps,
  Handle,
  type Node,
  type NodeProps,
  Position,
} from "@xyflow/react";
import { Server, X } from "lucide-react";
import { createContext, use } from "react";
import { cn } from "@/lib/cn";
import type { Tone } from "../Badge";
import { getStatusTone, StatusBadge } from "../StatusBadge";
import { KindIcon, useKindLabel } from "./kinds";
import { getEdgePath, type Point } from "./layout";
import { useT } from "./locales";
import type { ComponentGraphProps } from "./types";

export type FlowNode = Node<Record<string, never>, "component">;
export type FlowEdge = Edge<{ bends: Point[] }, "dependency">;

interface GraphState extends ComponentGraphProps {
  vertical: boolean;
  /** The component from which a dependency is being drawn. */
  drawingFrom?: string;
  /** The component over which an item is being dragged. */
  dropTarget?: string;
}

/** What the elements show. It bypasses the library's store, so that a change of state needs no new layout. */
export const GraphContext = createContext<GraphState>({ nodes: [], edges: [], vertical: false });

const BORDERS: Record<Tone, string> = {
  neutral: "border-line-strong/70",
  accent: "border-accent/70",
  success: "border-success/70",
  warning: "border-warning/70",
  danger: "border-danger",
  info: "border-info/70",
};

/** Show a component with its kind, state and provider. */
export function ComponentNode({ id }: NodeProps<FlowNode>) {
  const t = useT();
  const getKindLabel = useKindLabel();
  const { nodes, edges, vertical, selected, onSelect, editing, drawingFrom, dropTarget } = use(GraphContext);
  const node = nodes.find(({ name }) => name === id);
  if (!node) return null;
  const statusTone = node.status && getStatusTone(node.status);
  const tone = node.tone ?? (statusTone === "danger" || statusTone === "warning" ? statusTone : "neutral");
  const needs = edges.filter(({ from }) => from === id).map(({ to }) => to);
  const isTarget = drawingFrom && drawingFrom !== id ? editing?.canConnect({ from: drawingFrom, to: id }) : undefined;
  const Box = onSelect ? "button" : "div";
  return (
    <>
      <Box
        type={onSelect && "button"}
        aria-pressed={onSelect && selected === id}
        data-component={id}
        onClick={() => onSelect?.(id)}
        onKeyDown={(event) => (event.key === "Delete" || event.key === "Backspace") && editing?.onRemove(id)}
        className={cn(
          "pointer-events-auto flex size-full flex-col justify-between rounded-lg border bg-raised p-2.5 text-left text-fg shadow-xs",
          BORDERS[tone],
          onSelect && "hover:shadow-md",
          (selected === id || dropTarget === id || isTarget) && "ring-2 ring-accent/60",
          isTarget === false && "opacity-40",
        )}
      >
        <span className="flex w-full items-center gap-2.5">
          <KindIcon kind={node.kind} />
          <span className="min-w-0">
            <span className="block truncate font-semibold leading-4.5" title={id}>
              {id}
            </span>
            <span className="block truncate text-xs text-muted" title={node.detail}>
              {[getKindLabel(node.kind), node.detail].filter(Boolean).join(" · ")}
            </span>
          </span>
        </span>
        <span className="flex h-5 w-full items-center justify-between gap-2 text-xs text-muted">
          {node.badge ?? (node.status && <StatusBadge status={node.status} />)}
          {node.provider && (
            <span className="flex min-w-0 items-center gap-1" title={node.provider}>
              <Server className="size-3 shrink-0" />
              <span className="truncate">{node.provider}</span>
            </span>
          )}
        </span>
        {needs.length > 0 && <span className="sr-only">{t("dependsOn", { names: needs.join(", ") })}</span>}
      </Box>
      <Handle
        aria-hidden
        type="target"
        position={vertical ? Position.Top : Position.Left}
        isConnectableStart={false}
        isConnectable={!!editing}
        className="opacity-0"
      />
      <Handle
        aria-hidden
        type="source"
        position={vertical ? Position.Bottom : Position.Right}
        isConnectable={!!editing}
        data-connector={editing && id}
        title={editing && t("connect", { name: id })}
        className={
          editing
            ? "size-3.5 rounded-full border-2 touch-none border-accent bg-surface! before:absolute before:-inset-2 hover:bg-accent!"
            : "opacity-0"
        }
      />
    </>
  );
}

/** Show a dependency as an arrow. In an editable graph, those of the selected component have a button to remove them. */
export function DependencyEdge(props: EdgeProps<FlowEdge>) {
  const t = useT();
  const { vertical, selected, editing } = use(GraphContext);
  const edge = { from: props.source, to: props.target };
  const [from, to] = [
    { x: props.sourceX, y: props.sourceY },
    { x: props.targetX, y: props.targetY },
  ];
  const bends = props.data?.bends ?? [];
  const middle = bends[0] ?? { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
  const isActive = selected === edge.from || selected === edge.to;
  const color = isActive ? "var(--color-accent)" : "color-mix(in srgb, var(--color-muted) 65%, var(--color-surface))";
  const arrow = vertical ? "m-4,-5 l4,7 l4,-7z" : "m-5,-4 l7,4 l-7,4z";
  return (
    <>
      <BaseEdge path={getEdgePath(from, bends, to, vertical)} style={{ stroke: color, strokeWidth: 1.5 }} />
      <path d={`M${to.x},${to.y} ${arrow}`} style={{ fill: color }} />
      {editing && selected === edge.from && (
        <EdgeLabelRenderer>
          <button
            type="button"
            aria-label={t("disconnect", edge)}
            title={t("disconnect", edge)}
            onClick={() => editing.onDisconnect(edge)}
            style={{ transform: `translate(-50%, -50%) translate(${middle.x}px, ${middle.y}px)` }}
            className="nopan pointer-events-auto absolute grid size-5 place-items-center rounded-full border border-line-strong bg-raised text-muted hover:border-danger hover:text-danger"
          >
            <X className="size-3" />
          </button>
        </EdgeLabelRenderer>
      )}
    </>
  );
}
