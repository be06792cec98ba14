import { HeartPulse, Network, ShieldCheck, Timer } from "lucide-react";
import { StatGrid, StatTile } from "@/components";
import { useT } from "./locales";
import { formatLatency, getMedianLatency, type NetworkNode } from "./nodes";

/** Show the size and health of the network. This node comes first in `nodes`. */
export function NetworkTiles({ nodes }: { nodes: readonly NetworkNode[] }) {
  const t = useT();
  const failing = nodes.filter(({ status }) => status === "suspect" || status === "dead").length;
  return (
    <StatGrid>
      <StatTile icon={Network} label={t("tiles.nodes")} value={nodes.length} hint={t("tiles.nodesHint")} />
      <StatTile
        icon={HeartPulse}
        tone={failing ? "danger" : "success"}
        label={t("tiles.alive")}
        value={nodes.filter(({ status }) => status === "alive").length}
        hint={failing ? t("tiles.failing", { count: failing }) : t("tiles.noneFailing")}
      />
      <StatTile
        icon={Timer}
        label={t("tiles.latency")}
        value={formatLatency(getMedianLatency(nodes))}
        hint={t("tiles.latencyHint")}
      />
      <StatTile
        icon={ShieldCheck}
        label={t("tiles.role")}
        value={t(`roles.${nodes[0]?.role ?? "none"}`)}
        hint={nodes[0]?.address || t("tiles.noAddress")}
      />
    </StatGrid>
  );
}
