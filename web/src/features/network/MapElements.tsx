import {
  type Edge,
  EdgeLabelRenderer,
  type EdgeProps,
  Handle,
  type Node,
  type NodeProps,
  Position,
} from "@xyflow/react";
import { Server } from "lucide-react";
import { createContext, use } from "react";
import { Badge, StatusBadge } from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import { formatLatency, isLive, type NetworkNode } from "./nodes";

export type CardElement = Node<Record<string, never>, "card">;
export type LinkElement = Edge<Record<string, never>, "link">;

/** The nodes by element number. Elements read them here, so that an update does not lay out the map again. */
export const MapContext = createContext({ nodes: [] as readonly NetworkNode[], onSelect(_: NetworkNode) {} });

const MAX_APPS = 2;
const CENTERED = { top: "50%", left: "50%", visibility: "hidden" } as const;

/** Show a node with its status, role and applications. */
export function NodeCard({ id }: NodeProps<CardElement>) {
  const t = useT();
  const { nodes, onSelect } = use(MapContext);
  const node = nodes[Number(id)];
  if (!node) return null;
  const apps = [...node.apps, ...node.guests];
  return (
    <>
      <Handle type="source" position={Position.Top} isConnectable={false} style={CENTERED} />
      <Handle type="target" position={Position.Top} isConnectable={false} style={CENTERED} />
      <button
        type="button"
        onClick={() => onSelect(node)}
        className={cn(
          "nopan pointer-events-auto flex size-full flex-col rounded-lg border border-line-strong bg-raised text-left shadow-xs hover:border-accent",
          !node.peer && "border-accent ring-3 ring-accent-soft",
          node.status === "dead" && "border-danger/60",
          node.peer?.verified === false && "border-dashed",
        )}
      >
        <span className="flex w-full flex-1 flex-col justify-center gap-0.5 px-3">
          <span className="flex items-center gap-2">
            <Server className="size-4 shrink-0 text-muted" />
            <span className="flex-1 truncate font-medium">{node.name}</span>
            <StatusBadge status={node.status} />
          </span>
          <span className="truncate text-xs text-muted">
            {node.peer ? t(`roles.${node.role}`) : t("thisNode")}
            {node.address && ` · ${node.address}`}
          </span>
        </span>
        <span className="flex h-9 w-full items-center gap-1 border-t px-3 text-xs text-muted">
          {apps.length === 0 && t("map.idle")}
          {apps.slice(0, MAX_APPS).map((app) => (
            <Badge key={app} tone={isLive(node) ? "accent" : "neutral"} className="min-w-0 shrink">
              <span className="truncate">{app}</span>
            </Badge>
          ))}
          {apps.length > MAX_APPS && <Badge>+{apps.length - MAX_APPS}</Badge>}
        </span>
      </button>
    </>
  );
}

/** Show the link to a running peer with its latency. It is dashed unless a connection is open. */
export function NodeLink({ target, sourceX, sourceY, targetX, targetY }: EdgeProps<LinkElement>) {
  const node = use(MapContext).nodes[Number(target)];
  if (!node || !isLive(node)) return null;
  const isConnected = node.peer?.is_connected;
  const middle = `translate(-50%, -50%) translate(${(sourceX + targetX) / 2}px, ${(sourceY + targetY) / 2}px)`;
  return (
    <>
      <path
        d={`M${sourceX},${sourceY}L${targetX},${targetY}`}
        strokeWidth={1.5}
        strokeDasharray={isConnected ? undefined : "5 5"}
        className={node.status === "suspect" ? "stroke-warning" : isConnected ? "stroke-success" : "stroke-muted"}
      />
      {node.latency !== null && (
        <EdgeLabelRenderer>
          <span
            aria-hidden
            style={{ transform: middle }}
            className="absolute whitespace-nowrap rounded-full border bg-surface px-2 py-0.5 text-xs tabular-nums"
          >
            {formatLatency(node.latency)}
          </span>
        </EdgeLabelRenderer>
      )}
    </>
  );
}
