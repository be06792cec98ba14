import { Card, CardBody, CardHeader, CodeBlock, InlineCode } from "@/components";
import { TerminalCard, useTerminal } from "@/features/terminal/TerminalCard";
import { useT } from "./locales";
import type { Claim } from "./queries";

/** Show a terminal in a running claim, and its SSH commands. The terminal keeps its output after a stop. */
export function ClaimAccess({ claim: { id, status } }: { claim: Claim }) {
  const t = useT();
  const terminal = useTerminal();
  const isRunning = status.phase === "Running";
  const shell = { path: `/api/v1/tasks/${id}/exec`, request: { command: [] } };
  return (
    <>
      {(isRunning || terminal.status.state !== "idle") && (
        <TerminalCard terminal={terminal} next={isRunning ? shell : undefined} cli={["claims", "exec", id]}>
          <p className="flex-1 basis-48 px-2 text-muted">{t("access.terminal")}</p>
        </TerminalCard>
      )}
      {isRunning && (
        <Card role="region" aria-label="SSH">
          <CardHeader title="SSH" />
          <CardBody className="flex flex-col gap-2">
            <CodeBlock text={`iarnet claims ssh ${id}`} />
            <p className="text-xs text-muted">
              <InlineCode text={t("access.editors", { host: `iarnet-${id}` })} />
            </p>
            <CodeBlock text={`iarnet claims ssh ${id} --print-config >> ~/.ssh/config`} />
          </CardBody>
        </Card>
      )}
    </>
  );
}
