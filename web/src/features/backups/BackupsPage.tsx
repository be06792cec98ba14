import { Page, RunNotices } from "@/components";
import { BackupsCard } from "./BackupsCard";
import { BackupsHeader } from "./BackupsHeader";
import { SchedulesCard } from "./SchedulesCard";

/** List the schedules and the backups of all applications and resources. */
export default function BackupsPage() {
  return (
    <Page>
      <BackupsHeader />
      <RunNotices topic="backups" />
      <SchedulesCard />
      <BackupsCard />
    </Page>
  );
}
