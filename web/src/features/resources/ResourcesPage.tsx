import { useQuery } from "@tanstack/react-query";
import { Cpu, HardDrive, Plus, Server, Wifi } from "lucide-react";
import { useState } from "react";
import { Can } from "@/access";
import { Button, Card, EmptyState, Page, PageHeader, QueryState, Skeleton, StatGrid, StatTile } from "@/components";
import { formatNumber } from "@/lib/format";
import { useQueryParam } from "@/lib/hooks";
import { AddResourceDialog } from "./AddResourceDialog";
import { DeleteResourcesDialog } from "./DeleteResourcesDialog";
import { EditResourceDialog } from "./EditResourceDialog";
import { useT } from "./locales";
import { type Resource, resourcesQuery } from "./queries";
import { ResourceList } from "./ResourceList";
import { ResourcePanel } from "./ResourcePanel";
import { formatAmount, sumAmount } from "./summary";

/** Show all providers. `?resource=ID` opens one's details, and `?dialog=add` the dialog that adds one. */
export default function ResourcesPage() {
  const t = useT();
  const query = useQuery(resourcesQuery);
  const [openId, setOpenId] = useQueryParam("resource");
  const [dialog, setDialog] = useQueryParam("dialog");
  const [edited, setEdited] = useState<Resource>();
  const [deleted, setDeleted] = useState<Resource[]>();
  const opened = query.data?.find(({ id }) => id === openId);
  const actions = { onEdit: setEdited, onDelete: (resource: Resource) => setDeleted([resource]) };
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
      {query.data && <ResourceTiles resources={query.data} />}
      {query.isPending && <Skeleton className="h-28" />}
      <Card>
        <QueryState query={query}>
          {(resources) =>
            resources.length > 0 ? (
              <ResourceList
                resources={resources}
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
      {opened && <ResourcePanel key={opened.id} resource={opened} onClose={() => setOpenId("")} {...actions} />}
      {dialog === "add" && (
        <Can action="provider.manage">
          <AddResourceDialog onClose={() => setDialog("")} />
        </Can>
      )}
      {edited && <EditResourceDialog resource={edited} onClose={() => setEdited(undefined)} />}
      {deleted && <DeleteResourcesDialog resources={deleted} onClose={() => setDeleted(undefined)} />}
    </Page>
  );
}

function ResourceTiles({ resources }: { resources: readonly Resource[] }) {
  const t = useT();
  const offline = resources.filter((each) => each.status !== "connected").length;
  const cpu = sumAmount(resources, "cpu");
  const storage = sumAmount(resources, "storage");
  return (
    <StatGrid>
      <StatTile
        icon={Server}
        label={t("tiles.total")}
        value={resources.length}
        hint={t("tiles.memory", { amount: formatAmount("memory", sumAmount(resources, "memory").total) })}
      />
      <StatTile
        icon={Wifi}
        tone={offline ? "warning" : "success"}
        label={t("tiles.online")}
        value={resources.length - offline}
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
