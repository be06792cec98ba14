import { Plus, X } from "lucide-react";
import { Button, DropdownMenu, IconButton, MenuItem, Select } from "@/components";
import type { GraphEdge } from "@/components/graph";
import { type Draft, findCycle } from "./changes";
import { useT } from "./locales";

const CONDITIONS = ["healthy", "started", "completed"] as const;

interface DependenciesProps {
  draft: Draft;
  name: string;
  onConnect: (edge: GraphEdge, condition?: string) => void;
  onDisconnect: (edge: GraphEdge) => void;
}

/** Edit the dependencies of a component without dragging. */
export function Dependencies({ draft, name, onConnect, onDisconnect }: DependenciesProps) {
  const t = useT();
  const edges = draft.edges.filter(({ from }) => from === name);
  const others = draft.components.filter((each) => each.name !== name && !edges.some(({ to }) => to === each.name));
  const trigger = (
    <Button size="sm" variant="ghost" disabled={others.length === 0}>
      <Plus />
      {t("addDependency")}
    </Button>
  );
  return (
    <div className="flex flex-col gap-1.5 border-t pt-2 pr-2 pb-3 pl-4 text-[13px]">
      <div className="flex items-center justify-between">
        <h3 className="text-muted">{t("dependsOn")}</h3>
        <DropdownMenu trigger={trigger}>
          {others.map(({ name: to }) => {
            const isCycle = !!findCycle(draft.edges, { from: name, to });
            return (
              <MenuItem key={to} disabled={isCycle} onSelect={() => onConnect({ from: name, to })}>
                {isCycle ? t("wouldCycle", { name: to }) : to}
              </MenuItem>
            );
          })}
        </DropdownMenu>
      </div>
      {edges.map((edge) => (
        <div key={edge.to} className="flex items-center gap-1">
          <div className="min-w-0 flex-1">
            <p className="truncate font-medium leading-4">{edge.to}</p>
            {edge.env && <p className="truncate font-mono text-xs text-muted">{edge.env}</p>}
          </div>
          <Select
            aria-label={t("conditionOf", { name: edge.to })}
            value={edge.condition}
            onChange={(event) => onConnect(edge, event.target.value)}
            className="w-36"
          >
            {CONDITIONS.map((condition) => (
              <option key={condition} value={condition}>
                {t(`condition.${condition}`)}
              </option>
            ))}
          </Select>
          <IconButton size="sm" label={t("removeDependency", { name: edge.to })} onClick={() => onDisconnect(edge)}>
            <X />
          </IconButton>
        </div>
      ))}
    </div>
  );
}
