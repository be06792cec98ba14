import { Can } from "@/access";
import { Page } from "@/components";
import { useApp } from "@/features/app/queries";
import { CommandCard } from "./CommandCard";
import { ScheduledJobs } from "./ScheduledJobs";

/** Show the commands that an application runs beside its components. */
export default function JobsTab() {
  const app = useApp();
  return (
    <Page>
      <Can action="app.exec">
        <CommandCard />
      </Can>
      <ScheduledJobs app={app.name} />
    </Page>
  );
}
