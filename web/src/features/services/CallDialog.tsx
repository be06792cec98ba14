import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useProjectOption } from "@/access";
import { api, IN_ALL_PROJECTS, type Schemas, unwrap } from "@/api/client";
import {
  Badge,
  Button,
  CodeBlock,
  CopyCliCommand,
  Dialog,
  Field,
  Input,
  Problem,
  Select,
  Textarea,
} from "@/components";
import { FieldGroup, revealElement } from "@/features/providers/FormFields";
import { option, repeat } from "@/features/tasks/commands";
import { parseHeaders } from "./forms";
import { useT } from "./locales";
import type { Service } from "./queries";

const METHODS = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"] as const;
const MAX_SHOWN_CHARACTERS = 100_000;

type Method = (typeof METHODS)[number];

/** Send an HTTP request to a service through the gateway, and show the response as text. */
export function CallDialog({ service: { name, project }, onClose }: { service: Service; onClose: () => void }) {
  const t = useT();
  const [method, setMethod] = useState<Method>("GET");
  const [path, setPath] = useState("/");
  const [headerText, setHeaderText] = useState("");
  const [text, setText] = useState("");
  const headers = parseHeaders(headerText);
  const takesBody = method !== "GET" && method !== "HEAD";
  const body = { service: name, method, path, headers, body: (takesBody && text) || undefined };
  const call = useMutation({
    mutationFn: () =>
      unwrap(api.POST("/api/v1/services/call", { params: { query: { project } }, headers: IN_ALL_PROJECTS, body })),
  });
  const cli = [
    ...useProjectOption(project),
    ...["services", "call", name, path, "--method", method],
    ...repeat(
      "--header",
      Object.entries(headers ?? {}).map(([key, value]) => `${key}=${value}`),
    ),
    ...option("--data", body.body),
  ];
  const footer = (
    <>
      <CopyCliCommand args={cli} className="mr-auto -ml-2" />
      <Button type="submit" variant="primary" loading={call.isPending} disabled={!headers}>
        {t("call.submit")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      size="lg"
      onOpenChange={onClose}
      title={t("call.title", { name })}
      footer={footer}
      onSubmit={() => call.mutate()}
    >
      <div className="flex gap-3">
        <Field label={t("call.method")} className="w-28 shrink-0">
          <Select value={method} onChange={(event) => setMethod(event.target.value as Method)}>
            {METHODS.map((each) => (
              <option key={each}>{each}</option>
            ))}
          </Select>
        </Field>
        <Field label={t("call.path")} className="flex-1">
          <Input required pattern="/.*" value={path} onChange={(event) => setPath(event.target.value)} />
        </Field>
      </div>
      <Field label={t("call.headers")} hint={t("call.headersHint")} error={!headers && t("call.headersHint")}>
        <Textarea
          rows={2}
          className="font-mono text-xs"
          placeholder="Content-Type: application/json"
          value={headerText}
          onChange={(event) => setHeaderText(event.target.value)}
        />
      </Field>
      {takesBody && (
        <Field label={t("call.body")}>
          <Textarea className="font-mono text-xs" value={text} onChange={(event) => setText(event.target.value)} />
        </Field>
      )}
      {call.error && <Problem error={call.error} />}
      {call.data && <CallResult result={call.data} />}
    </Dialog>
  );
}

function CallResult({ result: { status, headers, body, encoding } }: { result: Schemas["ServiceCallResult"] }) {
  const t = useT();
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  return (
    <section ref={revealElement} aria-label={t("call.response")} className="flex flex-col gap-3 border-t pt-4">
      <h3 className="flex items-center gap-2 font-semibold">
        {t("call.response")}
        <Badge role="status" tone={status < 400 ? "success" : "danger"}>{`HTTP ${status}`}</Badge>
        {encoding === "base64" && <Badge>Base64</Badge>}
      </h3>
      <FieldGroup title={t("call.responseHeaders")}>
        <CodeBlock text={lines.join("\n")} />
      </FieldGroup>
      {body && <CodeBlock text={body.slice(0, MAX_SHOWN_CHARACTERS)} />}
      {body.length > MAX_SHOWN_CHARACTERS && <p className="text-xs text-muted">{t("call.truncated")}</p>}
    </section>
  );
}
