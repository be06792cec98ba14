import { Braces, Cog, Database, FileCode, Globe, ListOrdered, type LucideIcon, Play, Zap } from "lucide-react";
import type { Schemas } from "@/api/client";
import { cn } from "@/lib/cn";
import { useT } from "./locales";

export type ComponentKind = Schemas["ComponentView"]["kind"];

const KINDS: Record<ComponentKind, { Icon: LucideIcon; classes: string }> = {
  web: { Icon: Globe, classes: "bg-chart-1/12 text-chart-1" },
  api: { Icon: Braces, classes: "bg-chart-5/12 text-chart-5" },
  static: { Icon: FileCode, classes: "bg-chart-1/12 text-chart-1" },
  worker: { Icon: Cog, classes: "bg-chart-3/12 text-chart-3" },
  job: { Icon: Play, classes: "bg-chart-3/12 text-chart-3" },
  database: { Icon: Database, classes: "bg-chart-2/12 text-chart-2" },
  cache: { Icon: Zap, classes: "bg-chart-4/12 text-chart-4" },
  queue: { Icon: ListOrdered, classes: "bg-chart-6/12 text-chart-6" },
};

/** All kinds of components, those that serve requests first. */
export const COMPONENT_KINDS = Object.keys(KINDS) as ComponentKind[];

/** Show the icon of a kind of component on a colored tile. It is decorative. */
export function KindIcon({ kind, className }: { kind: ComponentKind; className?: string }) {
  const { Icon, classes } = KINDS[kind];
  return (
    <span className={cn("grid size-8 shrink-0 place-items-center rounded-md", classes, className)}>
      <Icon className="size-1/2 min-h-3.5 min-w-3.5" />
    </span>
  );
}

/** Return a function that translates a kind of component. */
export function useKindLabel(): (kind: ComponentKind) => string {
  const t = useT();
  return (kind) => t(`kind.${kind}`);
}
