import { useQuery } from "@tanstack/react-query";
import { FileCode } from "lucide-react";
import { useBlocker, useParams, useSearchParams } from "react-router";
import { Button, Card, Dialog, EmptyState, QueryState } from "@/components";
import { useUnloadWarning } from "@/lib/hooks";
import { CodeBrowser } from "./CodeBrowser";
import { DiffView } from "./DiffView";
import { useT } from "./locales";
import { branchQuery } from "./queries";
import { useDrafts } from "./useDrafts";

/** Show an application's code, or a diff if the address has the parameter `from`. */
export default function CodeTab() {
  const { app = "" } = useParams();
  return <Code key={app} app={app} />;
}

function Code({ app }: { app: string }) {
  const t = useT();
  const [params] = useSearchParams();
  const drafts = useDrafts();
  const query = useQuery(branchQuery(app));
  return (
    <div className="flex h-[calc(100dvh-11.75rem)] min-h-152 lg:min-h-128 flex-col gap-3">
      <QueryState query={query}>
        {(branch) =>
          !branch.latest ? (
            <Card>
              <EmptyState icon={FileCode} title={t("notImported")} description={t("notImportedHint")} />
            </Card>
          ) : params.has("from") ? (
            <DiffView app={app} branch={branch} />
          ) : (
            <CodeBrowser app={app} branch={branch} drafts={drafts} />
          )
        }
      </QueryState>
      {drafts.files.size > 0 && <UnsavedChangesGuard count={drafts.files.size} />}
    </div>
  );
}

function UnsavedChangesGuard({ count }: { count: number }) {
  const t = useT();
  const blocker = useBlocker(({ currentLocation, nextLocation }) => currentLocation.pathname !== nextLocation.pathname);
  useUnloadWarning();
  const footer = (
    <>
      <Button onClick={() => blocker.reset?.()}>{t("keepEditing")}</Button>
      <Button variant="danger" onClick={() => blocker.proceed?.()}>
        {t("leave")}
      </Button>
    </>
  );
  return (
    <Dialog
      size="sm"
      open={blocker.state === "blocked"}
      onOpenChange={() => blocker.reset?.()}
      title={t("leaveTitle")}
      description={t("leaveHint", { count })}
      footer={footer}
    />
  );
}
