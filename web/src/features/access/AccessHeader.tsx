import type { ReactNode } from "react";
import { NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

/** The pages below `/access`. */
export const ACCESS_TABS = ["users", "bindings", "tokens", "roles"] as const;

/** Show the title and the tabs that the pages for access control share, with the actions of the open one. */
export function AccessHeader({ actions }: { actions?: ReactNode }) {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <NavTabs label={t("sections")} className="-mt-2">
        {ACCESS_TABS.map((tab) => (
          <NavTab key={tab} to={`/access/${tab}`}>
            {t(`${tab}.title`)}
          </NavTab>
        ))}
      </NavTabs>
    </>
  );
}
