import { useQuery } from "@tanstack/react-query";
import { Boxes, Network, Rocket, Server } from "lucide-react";
import type { ComponentProps } from "react";
import { Link } from "react-router";
import { Can } from "@/access";
import { Skeleton, StatGrid, StatTile } from "@/components";
import { formatNumber } from "@/lib/format";
import { useT } from "./locales";
import { appsQuery, peersQuery, providersQuery } from "./queries";
import { countNodes } from "./summary";

/** Show how many applications, providers and nodes there are and how many work. Each tile links to its page. */
export function Tiles() {
  const t = useT();
  const apps = useQuery(appsQuery);
  const providers = useQuery(providersQuery);
  const peers = useQuery(peersQuery);
  const count = (...statuses: string[]) =>
    apps.data && statuses.reduce((sum, status) => sum + (apps.data.counts[status] ?? 0), 0);
  const failing = count("failed", "degraded");
  const changing = count("deploying", "stopping", "deleting");
  const unreachable = providers.data?.filter((provider) => provider.status === "unreachable").length;
  const nodes = peers.data && countNodes(peers.data);
  const silent = nodes && nodes.total - nodes.alive;
  return (
    <StatGrid>
      <Tile
        to="/apps"
        label={t("tiles.apps")}
        icon={Boxes}
        isError={apps.isError}
        count={count("running")}
        total={count(...Object.keys(apps.data?.counts ?? {}))}
        tone={failing ? "danger" : "success"}
        hint={failing ? t("tiles.appsFailing", { count: failing }) : t("tiles.appsFine")}
      />
      <Tile
        to="/apps"
        label={t("tiles.changes")}
        icon={Rocket}
        isError={apps.isError}
        count={changing}
        tone={changing ? "info" : "neutral"}
        hint={t("tiles.changesHint")}
      />
      <Tile
        to="/providers"
        label={t("tiles.providers")}
        icon={Server}
        isError={providers.isError}
        count={providers.data?.filter((provider) => provider.status === "active").length}
        total={providers.data?.length}
        tone={unreachable ? "danger" : "success"}
        hint={unreachable ? t("tiles.unreachable", { count: unreachable }) : t("tiles.providersFine")}
      />
      <Can action="peer.read">
        <Tile
          to="/network"
          label={t("tiles.nodes")}
          icon={Network}
          isError={peers.isError}
          count={nodes?.alive}
          total={nodes?.total}
          tone={silent ? "danger" : "success"}
          hint={
            silent
              ? t("tiles.unreachable", { count: silent })
              : t(nodes?.total === 1 ? "tiles.alone" : "tiles.nodesFine")
          }
        />
      </Can>
    </StatGrid>
  );
}

interface TileProps extends Pick<ComponentProps<typeof StatTile>, "label" | "icon" | "tone" | "hint"> {
  to: string;
  count: number | undefined;
  total?: number;
  isError: boolean;
}

function Tile({ to, count, total, isError, label, icon, ...details }: TileProps) {
  if (count === undefined)
    return <StatTile label={label} icon={icon} value={isError ? "—" : <Skeleton className="h-13 w-24" />} />;
  const value = (
    <>
      {formatNumber(count)}
      {total !== undefined && <span className="text-base font-normal text-muted"> / {formatNumber(total)}</span>}
    </>
  );
  return (
    <Link to={to} className="min-w-0 rounded-lg">
      <StatTile label={label} icon={icon} value={value} {...details} className="h-full hover:border-line-strong" />
    </Link>
  );
}
