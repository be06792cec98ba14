import { Page } from "@/components";
import { useApp } from "@/features/app/queries";
import { ScheduledJobs } from "./ScheduledJobs";

/** Show the commands that an application runs beside its components. */
export default function JobsTab() {
  const app = useApp();
  return (
    <Page>
      <ScheduledJobs app={app.name} />
    </Page>
  );
}
