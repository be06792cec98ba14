import { Background, Panel, ReactFlow, ReactFlowProvider, useReactFlow } from "@xyflow/react";
import "@xyflow/react/base.css";
import { Maximize, Minus, Plus } from "lucide-react";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "react";
import { IconButton } from "@/components";
import { CARD, fitCards, MAX_MAP_NODES, placeCards } from "./layout";
import { useT } from "./locales";
import { type CardElement, type LinkElement, MapContext, NodeCard, NodeLink } from "./MapElements";
import type { NetworkNode } from "./nodes";

const NODE_TYPES = { card: NodeCard };
const EDGE_TYPES = { link: NodeLink };

interface MapCanvasProps {
  /** This node first. */
  nodes: readonly NetworkNode[];
  onSelect: (node: NetworkNode) => void;
}

interface Area {
  width: number;
  height: number;
}

/** Fill the positioned parent with the map. */
export default function MapCanvas(props: MapCanvasProps) {
  const container = useRef<HTMLDivElement>(null);
  const [area, setArea] = useState<Area>();
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => {
      const { width = 0, height = 0 } = entry?.contentRect ?? {};
      if (width && height) setArea({ width, height });
    });
    if (container.current) observer.observe(container.current);
    return () => observer.disconnect();
  }, []);
  return (
    <div ref={container} className="absolute inset-0">
      <ReactFlowProvider>{area && <Flow {...props} area={area} />}</ReactFlowProvider>
    </div>
  );
}

function Flow({ nodes, onSelect, area }: MapCanvasProps & { area: Area }) {
  const t = useT();
  const flow = useReactFlow();
  const shown = selectShown(nodes);
  const count = shown.length;
  const { cards, links, fitted } = useMemo(() => buildElements(count, area), [count, area]);
  const [viewport, setViewport] = useState(fitted);
  useEffect(() => setViewport(fitted), [fitted]);
  return (
    <MapContext value={{ nodes: shown, onSelect }}>
      <ReactFlow<CardElement, LinkElement>
        nodes={cards}
        edges={links}
        nodeTypes={NODE_TYPES}
        edgeTypes={EDGE_TYPES}
        viewport={viewport}
        onViewportChange={setViewport}
        minZoom={0.1}
        maxZoom={1.5}
        nodesDraggable={false}
        nodesFocusable={false}
        nodesConnectable={false}
        edgesFocusable={false}
        elementsSelectable={false}
        disableKeyboardA11y
        deleteKeyCode={null}
        selectionKeyCode={null}
        panActivationKeyCode={null}
        zoomOnScroll={false}
        zoomOnDoubleClick={false}
        preventScrolling={false}
        className="bg-transparent [--xy-attribution-background-color:transparent] [--xy-background-color:transparent] [&_a]:text-muted"
      >
        <Background gap={20} color="var(--color-line-strong)" />
        {count < nodes.length && (
          <Panel position="top-left" className="m-2 rounded-md border bg-surface px-2 py-1 text-xs text-muted">
            {t("map.truncated", { shown: count, total: nodes.length })}
          </Panel>
        )}
        <Panel position="bottom-left" className="m-2 flex rounded-md border bg-surface">
          <IconButton size="sm" label={t("map.zoomOut")} onClick={() => flow.zoomOut()}>
            <Minus />
          </IconButton>
          <IconButton size="sm" label={t("map.zoomIn")} onClick={() => flow.zoomIn()}>
            <Plus />
          </IconButton>
          <IconButton size="sm" label={t("map.fit")} onClick={() => setViewport({ ...fitted })}>
            <Maximize />
          </IconButton>
        </Panel>
      </ReactFlow>
    </MapContext>
  );
}

/** If not all nodes fit, prefer those that run applications, and then members. */
function selectShown(nodes: readonly NetworkNode[]): readonly NetworkNode[] {
  if (nodes.length <= MAX_MAP_NODES) return nodes;
  const rank = (node: NetworkNode) => (!node.peer ? 0 : node.apps.length ? 1 : node.peer.verified ? 2 : 3);
  return [...nodes].sort((a, b) => rank(a) - rank(b)).slice(0, MAX_MAP_NODES);
}

/** Elements are numbered, because the library puts their IDs into selectors and peers choose their own. */
function buildElements(count: number, area: Area) {
  const centers = placeCards(count, area.width < area.height * 1.3);
  const cards = centers.map(({ x, y }, index): CardElement => {
    const position = { x: x - CARD.width / 2, y: y - CARD.height / 2 };
    const domAttributes = { "aria-roledescription": undefined };
    return { id: String(index), type: "card", data: {}, position, ...CARD, measured: CARD, domAttributes };
  });
  const links = cards.slice(1).map(({ id }): LinkElement => {
    // The table of nodes has the same facts for screen readers.
    return { id: `link-${id}`, type: "link", source: "0", target: id, domAttributes: { "aria-hidden": true } };
  });
  return { cards, links, fitted: fitCards(centers, area) };
}
