import type { ReactNode } from "react";
import type { Tone } from "../Badge";
import type { Status } from "../StatusBadge";
import type { ComponentKind } from "./kinds";

/** The type of the dragged data that an editable graph accepts. */
export const DRAG_TYPE = "application/x-iarnet-component";

export interface GraphNode {
  name: string;
  kind: ComponentKind;
  /** Shown after the kind, such as a framework or an image. */
  detail?: string;
  status?: Status;
  /** Shown instead of the status. It must not be interactive. */
  badge?: ReactNode;
  provider?: string;
  /** Color of the border. By default, only a failed or degraded component has one. */
  tone?: Tone;
}

/** A dependency: `from` starts after `to`. */
export interface GraphEdge {
  from: string;
  to: string;
}

export interface GraphEditing {
  /** Decide which components are highlighted as targets while a dependency is drawn. */
  canConnect: (edge: GraphEdge) => boolean;
  /** Receive every dependency that is drawn, even one that `canConnect` rejects, so that the reason can be shown. */
  onConnect: (edge: GraphEdge) => void;
  onDisconnect: (edge: GraphEdge) => void;
  onRemove: (name: string) => void;
  /** Receive the `DRAG_TYPE` data that is dropped, and the component that it is dropped on, if any. */
  onDrop: (data: string, onto: string | undefined) => void;
}

export interface ComponentGraphProps {
  nodes: readonly GraphNode[];
  edges: readonly GraphEdge[];
  selected?: string;
  /** Make the components buttons. */
  onSelect?: (name: string) => void;
  editing?: GraphEditing;
  /** Accessible name. */
  label?: string;
  /** Sets the height, which is 20rem by default. */
  className?: string;
}
