import { useState } from "react";
import { api } from "@/api/client";
import { ConfirmDialog, Field, Input } from "@/components";
import { useT } from "./locales";
import { type App, refreshApp } from "./queries";

/** Edit an application's title and description. */
export function DetailsDialog({ app, onClose }: { app: App; onClose: () => void }) {
  const t = useT();
  const [title, setTitle] = useState(app.title);
  const [description, setDescription] = useState(app.description);
  async function save() {
    await api.PATCH("/api/v1/apps/{app}", { params: { path: { app: app.name } }, body: { title, description } });
    refreshApp(app.name);
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("edit.label")}
      confirmLabel={t("save")}
      cli={["apps", "set", app.name, `--title=${title}`, `--description=${description}`]}
      onConfirm={save}
    >
      <Field label={t("edit.title")}>
        <Input
          maxLength={255}
          placeholder={app.name}
          value={title}
          onChange={(event) => setTitle(event.target.value)}
        />
      </Field>
      <Field label={t("edit.description")}>
        <Input maxLength={255} value={description} onChange={(event) => setDescription(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}
