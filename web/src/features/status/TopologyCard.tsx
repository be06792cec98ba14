import { Link } from "react-router";
import { Card, CardHeader } from "@/components";
import { NetworkMap } from "@/features/network/NetworkMap";
import { useT } from "./locales";

/** Show the map of the network, with a link to its page. */
export function TopologyCard() {
  const t = useT();
  const link = (
    <Link to="/network" className="link text-[13px]">
      {t("openNetwork")}
    </Link>
  );
  return (
    <Card>
      <CardHeader title={t("topology")} description={t("topologyHint")} actions={link} />
      <NetworkMap className="rounded-b-lg" />
    </Card>
  );
}
