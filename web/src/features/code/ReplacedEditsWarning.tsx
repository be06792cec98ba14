import { useQuery } from "@tanstack/react-query";
import { Alert } from "@/components";
import { useT } from "./locales";
import { branchQuery } from "./queries";

/** Warn that a deployment replaces the deployed edits, or that it leaves out saved ones. */
export function ReplacedEditsWarning({ app, fetch }: { app: string; fetch: boolean }) {
  const t = useT();
  const { data } = useQuery(branchQuery(app));
  if (fetch && data?.deployed_is_edit) return <Alert tone="warning">{t("unpushedDeployed")}</Alert>;
  return data?.head && data.head !== data.deployed ? <Alert tone="warning">{t("editsLeftOut")}</Alert> : null;
}
