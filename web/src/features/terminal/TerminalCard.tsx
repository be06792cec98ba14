import { Plug, SquareTerminal, Unplug } from "lucide-react";
import { type FormEvent, type ReactNode, useState } from "react";
import {
  Alert,
  Button,
  Card,
  CopyCliCommand,
  EmptyState,
  InlineCode,
  Problem,
  StatusDot,
  type Tone,
} from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";
import type { ExecTarget, SessionStatus } from "./session";
import { TerminalScreen } from "./TerminalScreen";

// What a container runtime returns when it can't start the command.
const NOT_STARTED_CODES = [126, 127];

/** Return the state of a terminal. `toggle` ends its session, or starts one if there is none. */
export function useTerminal() {
  const [target, setTarget] = useState<ExecTarget>();
  const [status, setStatus] = useState<SessionStatus>({ state: "idle" });
  const active = status.state === "connecting" || status.state === "connected";
  function toggle(next: ExecTarget | undefined) {
    setStatus({ state: active ? "closed" : "connecting" });
    setTarget(active ? undefined : next && { ...next });
  }
  return { target, status, setStatus, active, toggle };
}

interface TerminalCardProps {
  terminal: ReturnType<typeof useTerminal>;
  /** What the button connects to. Without it, the button is disabled. */
  next: ExecTarget | undefined;
  onConnect?: () => void;
  /** The fields before the button. */
  children: ReactNode;
  /** Shown until the first session. Without it, the card is collapsed until then. */
  placeholder?: { title: string; description: string };
  cli?: readonly string[];
  className?: string;
}

/** Show a terminal with its button, its status and its errors. */
export function TerminalCard({ terminal, next, onConnect, children, placeholder, cli, className }: TerminalCardProps) {
  const t = useT();
  const { target, status, setStatus, active, toggle } = terminal;
  const isOpen = status.state !== "idle" || !!placeholder;

  function submit(event: FormEvent) {
    event.preventDefault();
    if (!active) onConnect?.();
    toggle(next);
  }

  return (
    <>
      {status.state === "failed" && <Problem error={status.error} />}
      {status.state === "exited" && NOT_STARTED_CODES.includes(status.code) && !!target?.request.command.length && (
        <Alert tone="warning" title={<InlineCode text={t("missingCommand")} />} />
      )}
      <Card
        role="region"
        aria-label={t("label")}
        className={cn("flex flex-col overflow-hidden", isOpen && "min-h-[28rem]", className)}
      >
        <form onSubmit={submit} className="flex flex-wrap items-center gap-2 border-b p-2">
          {children}
          <Button type="submit" variant={active ? "secondary" : "primary"} disabled={!active && !next}>
            {active ? <Unplug /> : <Plug />}
            {t(active ? "disconnect" : "connect")}
          </Button>
        </form>
        <div className="relative grid min-h-0 flex-1 place-items-center">
          {status.state !== "idle" ? (
            <TerminalScreen target={target} onStatus={setStatus} />
          ) : (
            placeholder && <EmptyState icon={SquareTerminal} {...placeholder} />
          )}
        </div>
        <div
          className={cn(
            "flex min-h-9 flex-wrap items-center gap-x-3 py-1 pr-1.5 pl-4 text-xs text-muted",
            isOpen && "border-t",
          )}
        >
          <span role="status" className="mr-auto flex items-center gap-1.5">
            <StatusDot tone={getTone(status)} />
            {t(`states.${status.state}`, status.state === "exited" ? { code: status.code } : {})}
          </span>
          {active && <span className="max-sm:hidden">{t("leave")}</span>}
          {cli && <CopyCliCommand args={cli} />}
        </div>
      </Card>
    </>
  );
}

function getTone(status: SessionStatus): Tone {
  if (status.state === "connected") return "success";
  return status.state === "failed" || (status.state === "exited" && status.code !== 0) ? "danger" : "neutral";
}
