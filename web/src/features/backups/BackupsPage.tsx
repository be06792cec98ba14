import { Page, RunNotices } from "@/components";
import { BackupsCard } from "./BackupsCard";
import { BackupsHeader } from "./BackupsHeader";

/** List the backups of all applications and resources. */
export default function BackupsPage() {
  return (
    <Page>
      <BackupsHeader />
      <RunNotices />
      <BackupsCard />
    </Page>
  );
}
