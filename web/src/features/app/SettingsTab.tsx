import { Can } from "@/access";
import { Anchor, Page } from "@/components";
import { FirewallCard } from "@/features/firewall/FirewallCard";
import { PushCard } from "@/features/push/PushCard";
import { RoutesCard } from "@/features/routes/RoutesCard";
import { AutoscalingCard } from "./AutoscalingCard";
import { DomainsCard } from "./DomainsCard";
import { isResource } from "./lifecycle";
import { useApp } from "./queries";

/** Show how an application is deployed, reached, scaled and protected. */
export default function SettingsTab() {
  const app = useApp();
  return (
    <Page>
      <Anchor id="source">{!isResource(app) && <PushCard app={app.name} />}</Anchor>
      <Anchor id="domains">
        <Can action="traffic.read">
          <DomainsCard />
        </Can>
      </Anchor>
      <Anchor id="routes">
        <Can action="traffic.read">{!isResource(app) && <RoutesCard />}</Can>
      </Anchor>
      <Anchor id="scaling">{app.revision > 0 && !isResource(app) && <AutoscalingCard app={app} />}</Anchor>
      <Anchor id="firewall">
        <Can action="firewall.read">
          <FirewallCard />
        </Can>
      </Anchor>
    </Page>
  );
}
