import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useCan, useProjectOption } from "@/access";
import { api, unwrap } from "@/api/client";
import {
  Button,
  CodeBlock,
  ConfirmDialog,
  CopyCliCommand,
  Dialog,
  Field,
  Input,
  Problem,
  ProjectField,
  SegmentedControl,
  toast,
} from "@/components";
import { NameField } from "@/features/resources/ResourceFields";
import { option } from "@/features/tasks/commands";
import { isValidName } from "@/features/tasks/form";
import { useT } from "./locales";
import { selectTarget, type Target } from "./queries";

/** Ask for a bucket with its credentials, or for a directory, and add it as a target. */
export function AddTargetDialog({ onClose }: { onClose: () => void }) {
  const can = useCan();
  const t = useT();
  const [name, setName] = useState("");
  const [kind, setKind] = useState<Target["kind"]>("s3");
  const [form, setForm] = useState({ location: "", region: "", accessKey: "", secretKey: "", key: "" });
  const bind = (key: keyof typeof form) => ({
    value: form[key],
    onChange: (event: { target: { value: string } }) => setForm({ ...form, [key]: event.target.value }),
  });
  const prefix = `credentials/backup-targets/${name || "NAME"}`;
  const bucket = {
    region: form.region.trim() || undefined,
    access_key_secret: `${prefix}/access-key`,
    secret_key_secret: `${prefix}/secret-key`,
  };
  const key_secret = form.key.trim() ? `${prefix}/key` : undefined;
  const body = { name, location: form.location.trim(), key_secret, ...(kind === "s3" && bucket) };
  async function add() {
    const { targets } = await unwrap(api.GET("/api/v1/backup-targets"));
    // The node refuses a name that is taken, but only after its target's credentials would have been overwritten.
    if (kind === "s3" && !targets.some((each) => each.name === name)) {
      await storeSecret(bucket.access_key_secret, form.accessKey);
      await storeSecret(bucket.secret_key_secret, form.secretKey);
    }
    if (key_secret) await storeSecret(key_secret, form.key);
    try {
      await api.POST("/api/v1/backup-targets", { body });
    } finally {
      // The target has its own copy.
      if (key_secret) await api.DELETE("/api/v1/secrets/{name}", { params: { path: { name: key_secret } } });
    }
    toast.success(t("targets.added", { name }), t("targets.keyAdvice"));
  }
  return (
    <ConfirmDialog
      open
      size="md"
      onOpenChange={onClose}
      title={t("targets.add")}
      description={t("targets.addEffect")}
      confirmLabel={t("targets.add")}
      disabled={!isValidName(name)}
      cli={[
        ...["backups", "targets", "create", name || "NAME", body.location || "LOCATION"],
        ...option("--access-key", body.access_key_secret),
        ...option("--secret-key", body.secret_key_secret),
        ...option("--region", body.region),
        ...option("--key", key_secret),
      ]}
      onConfirm={add}
    >
      <NameField value={name} onChange={setName} />
      <ProjectField action="backup.manage_targets" />
      {can("node.store_backups") && (
        <SegmentedControl
          label={t("targets.kind")}
          value={kind}
          onValueChange={setKind}
          options={(["s3", "directory"] as const).map((value) => ({ value, label: t(`targets.kinds.${value}`) }))}
        />
      )}
      {kind === "directory" ? (
        <Field label={t("targets.path")} hint={t("targets.pathHint")}>
          <Input required pattern="/.*" placeholder="/mnt/nas/iarnet" {...bind("location")} />
        </Field>
      ) : (
        <>
          <Field label={t("targets.url")}>
            <Input
              required
              pattern={can("node.store_backups") ? "https?://.+" : "https://.+"}
              placeholder="https://s3.example.com/bucket/prefix"
              {...bind("location")}
            />
          </Field>
          <Field label={t("targets.region")}>
            <Input {...bind("region")} />
          </Field>
          <Field label={t("targets.accessKey")}>
            <Input required {...bind("accessKey")} />
          </Field>
          <Field label={t("targets.secretKey")} hint={t("targets.secretsHint", { prefix })}>
            <Input required type="password" autoComplete="new-password" {...bind("secretKey")} />
          </Field>
        </>
      )}
      <Field label={t("targets.existingKey")} hint={t("targets.existingKeyHint")}>
        <Input type="password" autoComplete="new-password" {...bind("key")} />
      </Field>
    </ConfirmDialog>
  );
}

/** Reveal the password of a target's repository on request. */
export function KeyDialog({ target, ofNode, onClose }: { target: Target; ofNode?: boolean; onClose: () => void }) {
  const t = useT();
  const cli = [...useProjectOption(target.project), "backups", "targets", "key", target.name, !!ofNode && "--node"];
  const path = `/api/v1/backup-targets/{target}/${ofNode ? "node-key" : "key"}` as const;
  const reveal = useMutation({
    mutationFn: () => unwrap(api.POST(path, selectTarget(target))),
    gcTime: 0,
  });
  const footer = (
    <>
      <CopyCliCommand args={cli} className="mr-auto -ml-2" />
      <Button variant="primary" loading={reveal.isPending} onClick={() => (reveal.data ? onClose() : reveal.mutate())}>
        {t(reveal.data ? "targets.done" : "targets.reveal")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="sm"
      onOpenChange={onClose}
      title={t(ofNode ? "node.key" : "targets.keyOf", { name: target.name })}
      description={t(ofNode ? "node.keyAdvice" : "targets.keyAdvice")}
      footer={footer}
    >
      {reveal.data ? <CodeBlock text={reveal.data.key} /> : <p className="text-[13px]">{t("targets.audited")}</p>}
      {reveal.error && <Problem error={reveal.error} />}
    </Dialog>
  );
}

/** Confirm that a target is removed. */
export function RemoveTargetDialog({ target, onClose }: { target: Target; onClose: () => void }) {
  const t = useT();
  const cli = [...useProjectOption(target.project), "backups", "targets", "rm", target.name];
  return (
    <ConfirmDialog
      open
      destructive
      onOpenChange={onClose}
      title={t("targets.removeTitle", { name: target.name })}
      description={t("targets.removeEffect")}
      confirmLabel={t("targets.remove")}
      cli={cli}
      onConfirm={() => api.DELETE("/api/v1/backup-targets/{target}", selectTarget(target))}
    />
  );
}

function storeSecret(name: string, value: string) {
  return api.PUT("/api/v1/secrets/{name}", { params: { path: { name } }, body: { value: value.trim() } });
}
