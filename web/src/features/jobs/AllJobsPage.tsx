import { Page } from "@/components";
import { TasksHeader } from "@/features/tasks/TasksHeader";
import { ScheduledJobs } from "./ScheduledJobs";

/** List the scheduled jobs of all applications. */
export default function AllJobsPage() {
  return (
    <Page>
      <TasksHeader />
      <ScheduledJobs />
    </Page>
  );
}
