import { Page, RunNotices } from "@/components";
import { useApp } from "@/features/app/queries";
import { BindingsCard } from "./BindingsCard";

/** Show the resources that are bound to an application. */
export default function BindingsTab() {
  const { name, project } = useApp();
  return (
    <Page>
      <RunNotices />
      <BindingsCard owner={{ side: "app", name, project }} />
    </Page>
  );
}
