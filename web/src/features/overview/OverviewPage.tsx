import { useQuery } from "@tanstack/react-query";
import { FolderGit2, Plus } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { Button, Card, EmptyState, Page, PageHeader, TemporalLink } from "@/components";
import { HostCard } from "@/features/host/HostCard";
import { OpenRolloutsCard } from "@/features/rollouts/RolloutCards";
import { RecentTasksCard } from "@/features/tasks/RecentTasksCard";
import { CapacityCard } from "./CapacityCard";
import { DeploymentsCard, FailuresCard } from "./DeploymentCards";
import { HealthCard } from "./HealthCard";
import { useT } from "./locales";
import { appsQuery } from "./queries";
import { Tiles } from "./Tiles";
import { UsageCard } from "./UsageCard";

/** Show the health of the network, its capacity, and the latest deployments and failures. */
export default function OverviewPage() {
  const t = useT();
  const counts = useQuery(appsQuery).data?.counts;
  const isEmpty = counts && Object.values(counts).every((count) => count === 0);
  const importButton = (
    <Can action="app.create">
      <Button asChild variant="primary">
        <Link to="/import">
          <Plus />
          {t("import")}
        </Link>
      </Button>
    </Can>
  );
  return (
    <Page>
      <PageHeader title={t("title")} description={t("description")} actions={<TemporalLink />} />
      {isEmpty && (
        <Card>
          <EmptyState
            icon={FolderGit2}
            title={t("welcome.title")}
            description={t("welcome.description")}
            action={importButton}
          />
        </Card>
      )}
      <Tiles />
      <div className="grid gap-4 xl:grid-cols-5 xl:*:odd:col-span-3 xl:*:even:col-span-2">
        <CapacityCard />
        <HealthCard />
        {!isEmpty && <DeploymentsCard />}
        {!isEmpty && <FailuresCard />}
      </div>
      <OpenRolloutsCard />
      <HostCard />
      <RecentTasksCard />
      <UsageCard />
    </Page>
  );
}
