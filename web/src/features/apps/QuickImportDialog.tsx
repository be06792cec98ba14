import { useState } from "react";
import { useNavigate } from "react-router";
import { api, unwrap, withQuery } from "@/api/client";
import { ConfirmDialog, Field, Input, ProjectField } from "@/components";
import { useT } from "./locales";

/** Import the default branch of a public repository, and continue on the import page with its analysis. */
export function QuickImportDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const navigate = useNavigate();
  const [url, setUrl] = useState("");
  async function start() {
    const run = await unwrap(api.POST("/api/v1/apps", { body: { url } }));
    await navigate(withQuery("/import", { app: run.app, workflow: run.workflow_id, run: run.run_id }));
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("quickImport")}
      description={t("quick.effect")}
      confirmLabel={t("quick.submit")}
      disabled={!url}
      cli={["apps", "import", url]}
      onConfirm={start}
    >
      <Field label={t("quick.url")} hint={t("quick.hint")}>
        <Input
          inputMode="url"
          autoCapitalize="none"
          placeholder="https://github.com/user/shop.git"
          value={url}
          onChange={(event) => setUrl(event.target.value.trim())}
        />
      </Field>
      <ProjectField action="app.create" />
    </ConfirmDialog>
  );
}
