import { useQuery } from "@tanstack/react-query";
import { Cpu, HardDrive, Plus, Server, Wifi } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { Button, Card, EmptyState, Page, PageHeader, QueryState, Skeleton, StatGrid, StatTile } from "@/components";
import { formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { AddProviderDialog } from "./AddProviderDialog";
import { DeleteProvidersDialog } from "./DeleteProvidersDialog";
import { EditProviderDialog } from "./EditProviderDialog";
import { useT } from "./locales";
import { ProviderList } from "./ProviderList";
import { ProviderPanel } from "./ProviderPanel";
import { type Provider, providersQuery } from "./queries";
import { formatAmount, sumAmount } from "./summary";

/** Show all providers. `?provider=ID` opens one's details, and `?dialog=add` the dialog that adds one. */
export default function ProvidersPage() {
  const t = useT();
  const query = useQuery(providersQuery);
  const [openId, setOpenId] = useQueryParam("provider");
  const [dialog, setDialog] = useQueryParam("dialog");
  const [edited, setEdited] = useState<Provider>();
  const [deleted, setDeleted] = useState<Provider[]>();
  const opened = query.data?.find(({ id }) => id === openId);
  const actions = { onEdit: setEdited, onDelete: (provider: Provider) => setDeleted([provider]) };
  const addButton = (variant: "primary" | "secondary") => (
    <Can action="provider.manage">
      <Button variant={variant} onClick={() => setDialog("add")}>
        <Plus />
        {t("add")}
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("subtitle")} actions={addButton("primary")} />
      {query.data && <ProviderTiles providers={query.data} />}
      {query.isPending && <Skeleton className="h-28" />}
      <Card>
        <QueryState query={query}>
          {(providers) =>
            providers.length > 0 ? (
              <ProviderList
                providers={providers}
                onOpen={({ id }) => setOpenId(id)}
                onDeleteAll={setDeleted}
                {...actions}
              />
            ) : (
              <EmptyState
                icon={Server}
                title={t("empty.title")}
                description={t("empty.description")}
                action={addButton("secondary")}
              />
            )
          }
        </QueryState>
      </Card>
      {opened && <ProviderPanel key={opened.id} provider={opened} onClose={() => setOpenId("")} {...actions} />}
      {dialog === "add" && (
        <Can action="provider.manage">
          <AddProviderDialog onClose={() => setDialog("")} />
        </Can>
      )}
      {edited && <EditProviderDialog provider={edited} onClose={() => setEdited(undefined)} />}
      {deleted && <DeleteProvidersDialog providers={deleted} onClose={() => setDeleted(undefined)} />}
    </Page>
  );
}

function ProviderTiles({ providers }: { providers: readonly Provider[] }) {
  const t = useT();
  const offline = providers.filter((each) => each.status !== "connected").length;
  const cpu = sumAmount(providers, "cpu");
  const storage = sumAmount(providers, "storage");
  return (
    <StatGrid>
      <StatTile
        icon={Server}
        label={t("tiles.total")}
        value={providers.length}
        hint={t("tiles.memory", { amount: formatAmount("memory", sumAmount(providers, "memory").total) })}
      />
      <StatTile
        icon={Wifi}
        tone={offline ? "warning" : "success"}
        label={t("tiles.online")}
        value={providers.length - offline}
        hint={offline ? t("tiles.offline", { count: offline }) : t("tiles.allOnline")}
      />
      <StatTile
        icon={Cpu}
        label={t("tiles.cores")}
        value={formatNumber(cpu.total, 2)}
        hint={t("tiles.used", { amount: formatAmount("cpu", cpu.used) })}
      />
      <StatTile
        icon={HardDrive}
        label={t("tiles.storage")}
        value={formatAmount("storage", storage.total)}
        hint={t("tiles.used", { amount: formatAmount("storage", storage.used) })}
      />
    </StatGrid>
  );
}
