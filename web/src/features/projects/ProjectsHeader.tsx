import type { ReactNode } from "react";
import { NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

/** Show the title and the tabs that the projects and the quotas share. */
export function ProjectsHeader({ actions }: { actions?: ReactNode }) {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <NavTabs label={t("sections")} className="-mt-2">
        <NavTab end to="/projects">
          {t("title")}
        </NavTab>
        <NavTab to="/projects/quotas">{t("quotas.title")}</NavTab>
      </NavTabs>
    </>
  );
}
