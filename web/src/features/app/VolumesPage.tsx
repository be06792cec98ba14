import { Page, PageHeader } from "@/components";
import { useT } from "./locales";
import { VolumesCard } from "./VolumesCard";

/** List all volumes, including those that deleted applications have left. */
export default function VolumesPage() {
  const t = useT();
  return (
    <Page>
      <PageHeader title={t("volumes.title")} description={t("volumes.description")} />
      <VolumesCard />
    </Page>
  );
}
