import { useState } from "react";
import { useNavigate } from "react-router";
import { Can } from "@/access";
import { api, unwrap } from "@/api/client";
import { Alert, Checkbox, ConfirmDialog, toast, useTrackRun } from "@/components";
import { useT } from "./locales";
import { isModelServer, type Resource, type ResourceType, selectResource, useResourceType } from "./queries";
import { SettingFields } from "./SettingFields";
import { formatSetOptions, getInitialValues, selectChanges } from "./settings";

interface ResourceDialogProps {
  resource: Resource;
  onClose: () => void;
}

/** Ask for a resource's new settings, and deploy it with them. */
export function SettingsDialog({ resource, type, onClose }: ResourceDialogProps & { type: ResourceType }) {
  const t = useT();
  const track = useTrackRun();
  const name = resource.id;
  // Comparing with later values would revert what someone else changes while the dialog is open.
  const [before] = useState(resource.config);
  const [values, setValues] = useState(() => getInitialValues(type.settings, before));
  const config = selectChanges(type.settings, values, before);
  async function update() {
    const { run } = await unwrap(
      api.PATCH("/api/v1/resources/{resource}", { ...selectResource(name), body: { config } }),
    );
    if (run)
      track({
        run,
        goal: `update ${name}`,
        topics: ["resources", `name:${name}`],
        pending: t("update.pending", { name }),
        done: t("update.done", { name }),
        failed: t("update.failed", { name }),
      });
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("update.title", { name })}
      description={t("update.effect")}
      confirmLabel={t(Object.keys(config).length ? "update.submit" : "update.redeploy")}
      cli={["resources", "set", name, ...formatSetOptions(config)]}
      onConfirm={update}
    >
      <SettingFields isCreated settings={type.settings} values={values} onChange={setValues} />
    </ConfirmDialog>
  );
}

/** Confirm that a resource gets a new password. */
export function RotateDialog({ resource: { id: name, bound_apps }, onClose }: ResourceDialogProps) {
  const t = useT();
  const track = useTrackRun();
  async function rotate() {
    const run = await unwrap(api.POST("/api/v1/resources/{resource}/rotate", selectResource(name)));
    track({
      run,
      goal: `rotate ${name}`,
      topics: ["resources", `name:${name}`],
      pending: t("rotate.pending", { name }),
      done: t("rotate.done", { name }),
      failed: t("rotate.failed", { name }),
    });
  }
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("rotate.title", { name })}
      description={t("rotate.effect")}
      confirmLabel={t("rotate.label")}
      cli={["resources", "rotate", name]}
      onConfirm={rotate}
    >
      {bound_apps.length > 0 && <Alert tone="warning" title={t("rotate.restarts", { names: bound_apps.join(", ") })} />}
    </ConfirmDialog>
  );
}

/** Confirm that a resource is deleted, by default without its data, and then open the list at `listPath`. */
export function DeleteResourceDialog(props: ResourceDialogProps & { listPath?: string }) {
  const { resource, listPath = "/resources", onClose } = props;
  const t = useT();
  const track = useTrackRun();
  const navigate = useNavigate();
  const hasData = useResourceType(resource)?.has_data;
  const { id: name, kind, bound_apps } = resource;
  const [deletesData, setDeletesData] = useState(false);
  const isServer = isModelServer(resource);
  const effect = isServer ? (resource.model ? "model" : "attached") : kind;
  async function remove() {
    const params = { path: { resource: name }, query: { keep_data: !deletesData } };
    const { run } = await unwrap(api.DELETE("/api/v1/resources/{resource}", { params }));
    if (run)
      track({
        run,
        goal: `delete ${name}`,
        topics: ["resources", `name:${name}`, ...(isServer ? ["models" as const] : [])],
        pending: t("delete.pending", { name }),
        done: t("delete.done", { name }),
        failed: t("delete.failed", { name }),
      });
    else toast.success(t("delete.done", { name }));
    await navigate(listPath);
  }
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("delete.title", { name })}
      description={t(deletesData ? "delete.dataEffect" : `delete.effects.${effect}`)}
      confirmLabel={t("delete.label")}
      confirmText={deletesData ? name : undefined}
      disabled={bound_apps.length > 0}
      cli={[isServer ? "models" : "resources", "rm", name, deletesData && "--delete-data"]}
      onConfirm={remove}
    >
      {bound_apps.length > 0 ? (
        <Alert tone="warning" title={t("delete.bound", { names: bound_apps.join(", ") })} />
      ) : (
        hasData && (
          <Can action="volume.delete" project={resource.project}>
            <Checkbox label={t("delete.data")} checked={deletesData} onCheckedChange={setDeletesData} />
          </Can>
        )
      )}
    </ConfirmDialog>
  );
}
