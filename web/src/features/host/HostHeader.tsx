import type { ReactNode } from "react";
import { NavTab, NavTabs, PageHeader } from "@/components";
import { useT } from "./locales";

/** Show the title and the tabs that the host's usage and the node's log share. */
export function HostHeader(props: { description: string; actions: ReactNode }) {
  const t = useT();
  return (
    <>
      <PageHeader title={t("title")} {...props} />
      <NavTabs label={t("title")} className="-mt-2">
        <NavTab end to="/host">
          {t("hardware")}
        </NavTab>
        <NavTab to="/host/log">{t("log.title")}</NavTab>
      </NavTabs>
    </>
  );
}
