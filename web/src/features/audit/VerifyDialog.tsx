import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Alert, Button, CodeBlock, CopyCliCommand, Dialog, Field, Problem, Textarea } from "@/components";
import { useT } from "./locales";

type Checkpoint = Schemas["AuditCheckpoint"];

/** Verify the hash chain, optionally against an earlier checkpoint, and show the next checkpoint. */
export function VerifyDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const [text, setText] = useState("");
  const checkpoint = parseCheckpoint(text);
  const isInvalid = text.trim() !== "" && !checkpoint;
  const verify = useMutation({ mutationFn: () => unwrap(api.POST("/api/v1/audit/verify", { body: { checkpoint } })) });
  const result = verify.data;
  const footer = (
    <>
      <CopyCliCommand
        args={["admin", "audit", "verify", ...(checkpoint ? ["--checkpoint", "checkpoint.json"] : [])]}
        className="mr-auto -ml-2"
      />
      <Button onClick={onClose}>{t("verify.close")}</Button>
      <Button type="submit" variant="primary" loading={verify.isPending} disabled={isInvalid}>
        {t("verify.label")}
      </Button>
    </>
  );
  return (
    <Dialog
      open
      onOpenChange={onClose}
      title={t("verify.title")}
      description={t("verify.description")}
      footer={footer}
      onSubmit={() => verify.mutate()}
    >
      <Field label={t("verify.checkpoint")} hint={t("verify.checkpointHint")} error={isInvalid && t("verify.invalid")}>
        <Textarea
          rows={3}
          className="font-mono text-xs"
          value={text}
          onChange={(event) => {
            setText(event.target.value);
            verify.reset();
          }}
        />
      </Field>
      {verify.error && <Problem error={verify.error} />}
      {result?.intact && (
        <Alert tone="success" title={t("verify.intact", { number: result.checkpoint.sequence })}>
          {t("verify.keep")}
          <CodeBlock text={JSON.stringify(result.checkpoint)} />
        </Alert>
      )}
      {result && !result.intact && (
        <Alert tone="danger" title={t("verify.damaged")}>
          {result.problem}
        </Alert>
      )}
    </Dialog>
  );
}

function parseCheckpoint(text: string): Checkpoint | null {
  try {
    const { sequence, hash } = JSON.parse(text);
    return Number.isInteger(sequence) && typeof hash === "string" ? { sequence, hash } : null;
  } catch {
    return null;
  }
}
