import { Background, Panel, ReactFlow, ReactFlowProvider, useReactFlow } from "@xyflow/react";
import "@xyflow/react/base.css";
import { Maximize, Minus, Plus } from "lucide-react";
import { type DragEvent, useEffect, useLayoutEffect, useMemo, useRef, useState } from "react";
import { cn } from "@/lib/cn";
import { IconButton } from "../Button";
import { ComponentNode, DependencyEdge, type FlowEdge, type FlowNode, GraphContext } from "./elements";
import { type GraphLayout, getFitZoom, layOutGraph, NODE_HEIGHT, NODE_WIDTH, type Size } from "./layout";
import { useT } from "./locales";
import { type ComponentGraphProps, DRAG_TYPE, type GraphEdge } from "./types";

const MIN_READABLE_ZOOM = 0.5;
const NODE_TYPES = { component: ComponentNode };
const EDGE_TYPES = { dependency: DependencyEdge };
const NODE_SIZE = { width: NODE_WIDTH, height: NODE_HEIGHT };
const CONNECTION_STYLE = { stroke: "var(--color-accent)", strokeWidth: 1.5, strokeDasharray: "4 4" };

/** Fill the positioned parent with the graph, in the direction in which it appears larger. */
export default function GraphCanvas(props: ComponentGraphProps) {
  const container = useRef<HTMLDivElement>(null);
  const [area, setArea] = useState<Size>();
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      const { width = 0, height = 0 } = entry?.contentRect ?? {};
      if (width && height) setArea({ width, height });
    });
    if (container.current) observer.observe(container.current);
    return () => observer.disconnect();
  }, []);

  const names = props.nodes.map(({ name }) => name);
  const edges = props.edges.filter(({ from, to }) => names.includes(from) && names.includes(to));
  // Callers pass new arrays on every render, so the structure is compared by value.
  const structure = JSON.stringify([names, edges.map(({ from, to }) => ({ from, to }))]);
  const [across, down] = useMemo(() => {
    const parsed: [string[], GraphEdge[]] = JSON.parse(structure);
    return [layOutGraph(...parsed, false), layOutGraph(...parsed, true)];
  }, [structure]);
  const layout = area && getFitZoom(down, area) > 1.15 * getFitZoom(across, area) ? down : across;
  return (
    <div ref={container} className="absolute inset-0">
      {area && (
        // The library does not measure handles again when they move to another side.
        <ReactFlowProvider key={String(layout.vertical)}>
          <Flow {...props} edges={edges} layout={layout} area={area} />
        </ReactFlowProvider>
      )}
    </div>
  );
}

function Flow({ layout, area, ...props }: ComponentGraphProps & { layout: GraphLayout; area: Size }) {
  const t = useT();
  const flow = useReactFlow();
  const { editing, onSelect } = props;
  const [drawingFrom, setDrawingFrom] = useState<string>();
  const [dropTarget, setDropTarget] = useState<string>();
  const [nodes, edges] = useMemo(() => toElements(layout), [layout]);
  const fitted = useMemo(() => {
    const zoom = getFitZoom(layout, area);
    return { zoom, x: (area.width - layout.width * zoom) / 2, y: (area.height - layout.height * zoom) / 2 };
  }, [layout, area]);
  const [viewport, setViewport] = useState(fitted);
  useEffect(() => setViewport(fitted), [fitted]);
  // While everything is visible, a swipe scrolls the page instead.
  const canPan = viewport.zoom !== fitted.zoom || fitted.zoom < MIN_READABLE_ZOOM;

  function acceptDrag(event: DragEvent) {
    if (!editing || !event.dataTransfer.types.includes(DRAG_TYPE)) return;
    event.preventDefault();
    setDropTarget(findComponent(event.target));
  }

  return (
    <GraphContext value={{ ...props, vertical: layout.vertical, drawingFrom, dropTarget }}>
      <ReactFlow<FlowNode, FlowEdge>
        nodes={nodes}
        edges={edges}
        nodeTypes={NODE_TYPES}
        edgeTypes={EDGE_TYPES}
        viewport={viewport}
        onViewportChange={setViewport}
        minZoom={0.1}
        maxZoom={1.5}
        nodesDraggable={false}
        nodesFocusable={false}
        edgesFocusable={false}
        elementsSelectable={false}
        nodesConnectable={!!editing}
        connectOnClick={false}
        disableKeyboardA11y
        deleteKeyCode={null}
        selectionKeyCode={null}
        panActivationKeyCode={null}
        panOnDrag={canPan}
        zoomOnScroll={false}
        zoomOnDoubleClick={false}
        preventScrolling={false}
        autoPanOnConnect={false}
        connectionLineStyle={CONNECTION_STYLE}
        onEdgeClick={onSelect && ((_, edge) => onSelect(edge.source))}
        onConnectStart={(_, { nodeId }) => setDrawingFrom(nodeId ?? undefined)}
        onConnectEnd={(event, { fromNode, toNode }) => {
          setDrawingFrom(undefined);
          const pointer = "changedTouches" in event ? event.changedTouches[0] : event;
          const to =
            findComponent(pointer && document.elementFromPoint(pointer.clientX, pointer.clientY)) ?? toNode?.id;
          if (fromNode && to && to !== fromNode.id) editing?.onConnect({ from: fromNode.id, to });
        }}
        onDragEnter={acceptDrag}
        onDragOver={acceptDrag}
        onDragLeave={() => setDropTarget(undefined)}
        onDrop={(event) => {
          event.preventDefault();
          setDropTarget(undefined);
          editing?.onDrop(event.dataTransfer.getData(DRAG_TYPE), findComponent(event.target));
        }}
        className={cn(
          "[--xy-attribution-background-color:transparent] [--xy-background-color:transparent] [&_a]:text-muted!",
          !canPan && "[&_[class*=pane]]:touch-auto!",
        )}
      >
        <Background gap={20} color="var(--color-line-strong)" />
        {/* A vertical graph fills the height, and its first rank is usually the narrowest. */}
        <Panel
          position={layout.vertical ? "top-right" : "bottom-left"}
          className={cn("m-2! flex rounded-md border bg-surface", layout.vertical && "flex-col")}
        >
          <IconButton size="sm" label={t("zoomOut")} onClick={() => flow.zoomOut()}>
            <Minus />
          </IconButton>
          <IconButton size="sm" label={t("zoomIn")} onClick={() => flow.zoomIn()}>
            <Plus />
          </IconButton>
          <IconButton size="sm" label={t("fit")} onClick={() => setViewport({ ...fitted })}>
            <Maximize />
          </IconButton>
        </Panel>
      </ReactFlow>
    </GraphContext>
  );
}

function toElements({ positions, bends }: GraphLayout): [FlowNode[], FlowEdge[]] {
  const nodes = [...positions].map(([id, position]): FlowNode => {
    const domAttributes = { "aria-roledescription": undefined };
    return { id, position, type: "component", data: {}, ...NODE_SIZE, measured: NODE_SIZE, domAttributes };
  });
  const edges = [...bends].map(([id, points]): FlowEdge => {
    const [source = "", target = ""] = id.split("->");
    // Each component names its dependencies for screen readers.
    const domAttributes = { "aria-hidden": true };
    return { id, source, target, type: "dependency", data: { bends: points }, domAttributes };
  });
  return [nodes, edges];
}

function findComponent(target: unknown): string | undefined {
  return target instanceof Element ? target.closest<HTMLElement>("[data-component]")?.dataset.component : undefined;
}
