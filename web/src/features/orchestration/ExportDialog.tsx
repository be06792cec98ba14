import { useQuery } from "@tanstack/react-query";
import { Download } from "lucide-react";
import { api, unwrap } from "@/api/client";
import { Button, CodeBlock, CopyCliCommand, Dialog, QueryState } from "@/components";
import { Findings } from "@/components/plan";
import { type Changes, toSetOptions } from "./changes";
import { useT } from "./locales";

/** Show an application, with unapplied changes, as an `iarnet.yaml` to copy or download. */
export function ExportDialog({ app, settings, onClose }: { app: string; settings: Changes; onClose: () => void }) {
  const t = useT();
  const query = useQuery({
    queryKey: ["app", app, "export", settings],
    queryFn: () => unwrap(api.POST("/api/v1/apps/{app}/export", { params: { path: { app } }, body: { settings } })),
    gcTime: 0,
  });
  function download() {
    const href = URL.createObjectURL(new Blob([query.data?.content ?? ""], { type: "application/yaml" }));
    Object.assign(document.createElement("a"), { href, download: "iarnet.yaml" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  }
  const footer = (
    <>
      <CopyCliCommand args={["apps", "export", app, ...toSetOptions(settings)]} className="mr-auto -ml-2" />
      <Button variant="primary" disabled={!query.data} onClick={download}>
        <Download />
        {t("download")}
      </Button>
    </>
  );
  return (
    <Dialog open onOpenChange={onClose} title={t("exportTitle")} description={t("exportDescription")} footer={footer}>
      <QueryState query={query}>
        {({ content, notes }) => (
          <>
            <Findings warnings={[]} notes={notes} />
            <CodeBlock text={content} />
          </>
        )}
      </QueryState>
    </Dialog>
  );
}
