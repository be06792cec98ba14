import { Plus } from "lucide-react";
import { Link } from "react-router";
import { Can } from "@/access";
import { Button, NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

/** Show the title and the tabs that the devices and the claims share. */
export function GpusHeader() {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} actions={<NewClaimButton variant="primary" />} />
      <NavTabs label={t("sections")} className="-mt-2">
        <NavTab end to="/gpus">
          {t("devices.title")}
        </NavTab>
        <NavTab to="/gpus/claims">{t("claims.title")}</NavTab>
      </NavTabs>
    </>
  );
}

/** Show a link to the form for a new claim. */
export function NewClaimButton({ variant }: { variant?: "primary" }) {
  const t = useT();
  return (
    <Can action="task.run">
      <Button asChild variant={variant}>
        <Link to="/gpus/claims/new">
          <Plus />
          {t("claims.new")}
        </Link>
      </Button>
    </Can>
  );
}
