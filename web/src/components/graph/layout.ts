import { Graph, layout } from "@dagrejs/dagre";
import type { GraphEdge } from "./types";

export const NODE_WIDTH = 200;
export const NODE_HEIGHT = 84;

export interface Point {
  x: number;
  y: number;
}

export interface Size {
  width: number;
  height: number;
}

export interface GraphLayout extends Size {
  vertical: boolean;
  /** The top left corner of each component. */
  positions: Map<string, Point>;
  /** The points at which each edge, by `getEdgeId`, passes between the components of the ranks that it skips. */
  bends: Map<string, Point[]>;
}

/** Return the ID of an edge, which is also the name of its fact in an analysis. */
export function getEdgeId({ from, to }: GraphEdge): string {
  return `${from}->${to}`;
}

/** Place components in ranks, each before its dependencies. Edges must connect the named components. */
export function layOutGraph(names: readonly string[], edges: readonly GraphEdge[], vertical: boolean): GraphLayout {
  // The prefix keeps names such as `constructor` out of the library's plain objects.
  const key = (name: string) => `:${name}`;
  const graph = new Graph();
  graph.setGraph({
    rankdir: vertical ? "TB" : "LR",
    nodesep: vertical ? 20 : 28,
    ranksep: vertical ? 56 : 72,
    // Any gap between crossing edges would push their components out of line with each other.
    edgesep: 0,
  });
  for (const name of names) graph.setNode(key(name), { width: NODE_WIDTH, height: NODE_HEIGHT });
  for (const edge of edges) graph.setEdge(key(edge.from), key(edge.to), {});
  if (names.length) layout(graph);
  const getCorner = ({ x, y }: Point) => ({ x: x - NODE_WIDTH / 2, y: y - NODE_HEIGHT / 2 });
  // The points of an edge alternate between ranks and the gaps between them.
  const getBends = (points: Point[]) => points.filter((_, index) => index % 2 === 0).slice(1, -1);
  return {
    vertical,
    width: graph.graph().width ?? NODE_WIDTH,
    height: graph.graph().height ?? NODE_HEIGHT,
    positions: new Map(names.map((name) => [name, getCorner(graph.node(key(name)))])),
    bends: new Map(edges.map((edge) => [getEdgeId(edge), getBends(graph.edge(key(edge.from), key(edge.to)).points)])),
  };
}

/** Return the zoom, at most 1, at which a layout fits into an area with a margin. */
export function getFitZoom(graph: Size, area: Size): number {
  return Math.max(0.1, Math.min(1, (area.width - 32) / graph.width, (area.height - 48) / graph.height));
}

/** Return the SVG path of an edge that leaves `from` and enters `to` in the direction of the layout. */
export function getEdgePath(from: Point, bends: readonly Point[], to: Point, vertical: boolean): string {
  const [dx, dy] = vertical ? [0, NODE_HEIGHT / 2] : [NODE_WIDTH / 2, 0];
  const crossings = bends.flatMap(({ x, y }) => [
    { x: x - dx, y: y - dy },
    { x: x + dx, y: y + dy },
  ]);
  const points = [from, ...crossings, to];
  const curves = points.slice(1).map(({ x, y }, index) => {
    const start = points[index] ?? from;
    const [middleX, middleY] = [(start.x + x) / 2, (start.y + y) / 2];
    return vertical
      ? `C${start.x},${middleY} ${x},${middleY} ${x},${y}`
      : `C${middleX},${start.y} ${middleX},${y} ${x},${y}`;
  });
  return `M${from.x},${from.y} ${curves.join(" ")}`;
}
