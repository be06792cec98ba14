import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Can } from "@/access";
import { api, type Schemas, unwrap } from "@/api/client";
import { nodeQuery } from "@/api/queries";
import {
  Alert,
  Badge,
  Button,
  Card,
  CardBody,
  CardHeader,
  Checkbox,
  CodeBlock,
  ConfirmDialog,
  Field,
  InlineCode,
  Input,
  Problem,
  RelativeTime,
  Table,
  Td,
  Th,
} from "@/components";
import { refreshApp } from "@/features/app/queries";
import { useT } from "./locales";

type Settings = Schemas["PushView"];

const TONES = {
  pending: "neutral",
  deploying: "info",
  succeeded: "success",
  failed: "danger",
  superseded: "neutral",
  ignored: "neutral",
  rejected: "warning",
} as const;
const MAX_DELIVERIES = 5;

/** Show and change how an application is deployed on push, and list its recent deliveries. */
export function PushCard({ app }: { app: string }) {
  const t = useT();
  const node = useQuery(nodeQuery);
  const { data: settings, error } = useQuery({
    queryKey: ["app", app, "push"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/push", { params: { path: { app } } })),
  });
  const [isEditing, setIsEditing] = useState(false);
  const [secret, setSecret] = useState<string>();
  const configureButton = (
    <Can action="app.deploy">
      <Button disabled={!settings} onClick={() => setIsEditing(true)}>
        {t("configure")}
      </Button>
    </Can>
  );
  return (
    <Card>
      <CardHeader
        title={t("title")}
        description={settings && t(settings.enabled ? "on" : "off")}
        actions={configureButton}
        className="last:border-b-0"
      />
      {error && !settings && <Problem error={error} />}
      {settings?.enabled && (
        <>
          <CardBody className="flex flex-col gap-2 text-[13px]">
            {settings.webhook_path && (
              <>
                <p className="text-muted">{t("url")}</p>
                <CodeBlock text={(node.data?.public_url || location.origin) + settings.webhook_path} />
              </>
            )}
            {settings.webhook_path && secret && (
              <Alert tone="warning" title={t("secret")}>
                <p className="mb-2">{t("secretHint")}</p>
                <CodeBlock text={secret} />
              </Alert>
            )}
            {settings.poll_interval_s && <p>{t("polling", { seconds: settings.poll_interval_s })}</p>}
          </CardBody>
          <Deliveries app={app} />
        </>
      )}
      {settings && isEditing && (
        <SettingsDialog settings={settings} onSecret={setSecret} onClose={() => setIsEditing(false)} />
      )}
    </Card>
  );
}

function Deliveries({ app }: { app: string }) {
  const t = useT();
  const params = { path: { app }, query: { limit: MAX_DELIVERIES } };
  const { data, error } = useQuery({
    queryKey: ["app", app, "deliveries"],
    queryFn: () => unwrap(api.GET("/api/v1/apps/{app}/push/deliveries", { params })),
  });
  if (!data?.deliveries.length) return error && <Problem error={error} />;
  return (
    <Table stacked label={t("deliveries")} className="border-t">
      <thead>
        <tr>
          <Th>{t("received")}</Th>
          <Th>{t("source")}</Th>
          <Th>{t("status")}</Th>
          <Th>{t("result")}</Th>
        </tr>
      </thead>
      <tbody>
        {data.deliveries.map(({ id, received_at, source, event, status, message }) => (
          <tr key={id}>
            <Td className="whitespace-nowrap">
              <RelativeTime time={received_at} />
            </Td>
            <Td>
              <code className="text-xs">{`${source} ${event}`}</code>
            </Td>
            <Td>
              <Badge tone={TONES[status]}>{t(`statuses.${status}`)}</Badge>
            </Td>
            <Td className="wrap-anywhere">
              <InlineCode text={message} />
            </Td>
          </tr>
        ))}
      </tbody>
    </Table>
  );
}

interface SettingsDialogProps {
  settings: Settings;
  onSecret: (secret: string) => void;
  onClose: () => void;
}

/** Ask for the webhook and the poll interval. Saving with neither disables deploy on push. */
function SettingsDialog({ settings, onSecret, onClose }: SettingsDialogProps) {
  const t = useT();
  const { app } = settings;
  const [webhook, setWebhook] = useState(!settings.enabled || !!settings.webhook_path);
  const [poll, setPoll] = useState(String(settings.poll_interval_s ?? ""));
  const [rotate, setRotate] = useState(false);
  const isEnabled = webhook || !!poll;
  const rotates = webhook && rotate;
  async function save() {
    const params = { path: { app } };
    const body = { webhook, poll_interval_s: poll ? Number(poll) : null, rotate_secret: rotates };
    const path = "/api/v1/apps/{app}/push";
    const { secret } = await unwrap(isEnabled ? api.PUT(path, { params, body }) : api.DELETE(path, { params }));
    if (secret) onSecret(secret);
    refreshApp(app);
  }
  const options = [...(poll ? ["--poll", poll] : []), !webhook && "--no-webhook", rotates && "--rotate-secret"];
  return (
    <ConfirmDialog
      open
      onOpenChange={onClose}
      title={t("title")}
      confirmLabel={t("save")}
      cli={isEnabled ? ["deployments", "on-push", "set", app, ...options] : ["deployments", "on-push", "rm", app]}
      onConfirm={save}
    >
      <Checkbox label={t("webhook")} checked={webhook} onCheckedChange={setWebhook} />
      {webhook && settings.webhook_path && (
        <Checkbox label={t("rotate")} checked={rotate} onCheckedChange={setRotate} />
      )}
      <Field label={t("poll")} hint={t("pollHint")}>
        <Input type="number" min={5} max={86400} value={poll} onChange={(event) => setPoll(event.target.value)} />
      </Field>
    </ConfirmDialog>
  );
}
