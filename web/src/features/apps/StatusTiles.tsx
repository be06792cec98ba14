import { Boxes, CircleAlert, CirclePlay, CircleStop } from "lucide-react";
import { Skeleton, StatGrid, StatTile } from "@/components";
import { countApps, type Filter } from "./filters";
import { useT } from "./locales";

const TILES = [
  ["all", Boxes, "accent"],
  ["running", CirclePlay, "success"],
  ["stopped", CircleStop, "neutral"],
  ["error", CircleAlert, "danger"],
] as const;

interface StatusTilesProps {
  counts: Readonly<Record<string, number>> | undefined;
  filter: Filter;
  onFilter: (filter: Filter) => void;
}

/** Show the number of applications by status. Each tile applies its filter. */
export function StatusTiles({ counts, filter, onFilter }: StatusTilesProps) {
  const t = useT();
  return (
    <StatGrid>
      {TILES.map(([name, icon, tone]) => (
        <StatTile
          key={name}
          label={t(`tile.${name}`)}
          value={counts ? countApps(counts, name).toLocaleString("en") : <Skeleton className="my-1 h-6 w-10" />}
          icon={icon}
          tone={tone}
          className={`relative ${filter === name && name !== "all" ? "border-accent" : "hover:border-line-strong"}`}
        >
          <button
            type="button"
            aria-label={t(`filter.${name}`)}
            aria-pressed={filter === name}
            className="absolute inset-0 rounded-lg"
            onClick={() => onFilter(name)}
          />
        </StatTile>
      ))}
    </StatGrid>
  );
}
