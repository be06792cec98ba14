import type { ReactNode } from "react";
import { NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

const TABS = ["policy", "simulation", "allocations", "pools", "groups"] as const;

/** Show the title and the tabs that the pages for scheduling share, with the actions of the open one. */
export function SchedulingHeader({ actions }: { actions?: ReactNode }) {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} description={t("description")} actions={actions} />
      <NavTabs label={t("sections")} className="-mt-2">
        <NavTab end to="/scheduling">
          {t("tabs.decisions")}
        </NavTab>
        {TABS.map((tab) => (
          <NavTab key={tab} to={`/scheduling/${tab}`}>
            {t(`tabs.${tab}`)}
          </NavTab>
        ))}
      </NavTabs>
    </>
  );
}
