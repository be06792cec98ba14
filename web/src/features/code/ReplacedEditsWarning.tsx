import { useQuery } from "@tanstack/react-query";
import { Alert } from "@/components";
import { useT } from "./locales";
import { branchQuery } from "./queries";

/** Warn that deploying the latest commit replaces the deployed edits, if there are any. */
export function ReplacedEditsWarning({ app }: { app: string }) {
  const t = useT();
  const { data } = useQuery(branchQuery(app));
  return data?.deployed_is_edit ? <Alert tone="warning">{t("unpushedDeployed")}</Alert> : null;
}
