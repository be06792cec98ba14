import { NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

/** Show the title and the tabs that the backups and their targets share. */
export function BackupsHeader() {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} />
      <NavTabs label={t("sections")} className="-mt-2">
        <NavTab end to="/backups">
          {t("title")}
        </NavTab>
        <NavTab to="/backups/targets">{t("targets.title")}</NavTab>
      </NavTabs>
    </>
  );
}
