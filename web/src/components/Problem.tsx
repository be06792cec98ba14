import { CircleAlert, CircleCheck, Info, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { CONNECTION_FAILED, REQUEST_INTERRUPTED, toProblem } from "@/api/errors";
import { summarizeError } from "@/i18n/errors";
import { cn } from "@/lib/cn";
import { InlineCode } from "./InlineCode";
import { useT } from "./locales";
import { Hint } from "./steps/Hint";

const TONES = {
  info: { Icon: Info, classes: "border-info/25 bg-info-soft text-info" },
  success: { Icon: CircleCheck, classes: "border-success/25 bg-success-soft text-success" },
  warning: { Icon: TriangleAlert, classes: "border-warning/25 bg-warning-soft text-warning" },
  danger: { Icon: CircleAlert, classes: "border-danger/25 bg-danger-soft text-danger" },
};

/** The translated messages of the errors that the console itself throws, by code. */
const OWN_MESSAGES = new Map([
  [CONNECTION_FAILED, { title: "connectionFailed", hint: "connectionHint" } as const],
  [REQUEST_INTERRUPTED, { title: "interrupted", hint: "interruptedHint" } as const],
]);

interface AlertProps {
  tone?: keyof typeof TONES;
  title?: ReactNode;
  action?: ReactNode;
  className?: string;
  children?: ReactNode;
}

/** Show a notice inside a page. */
export function Alert({ tone = "info", title, action, className, children }: AlertProps) {
  const { Icon, classes } = TONES[tone];
  return (
    <div
      role={tone === "danger" ? "alert" : "status"}
      className={cn("flex min-w-0 flex-wrap items-start gap-2.5 rounded-lg border p-3 text-left", classes, className)}
    >
      <Icon className="mt-0.5 size-4 shrink-0" />
      <div className="flex min-w-0 flex-1 basis-48 flex-col gap-1 text-fg wrap-anywhere">
        {title && <p className="whitespace-pre-line font-medium">{title}</p>}
        {children && <div className="flex flex-col gap-1.5 text-[13px]">{children}</div>}
      </div>
      {action && <div className="flex flex-wrap gap-2">{action}</div>}
    </div>
  );
}

interface ProblemProps {
  /** A thrown error, a problem document, or the failure of a deployment. */
  error: unknown;
  /** The action that failed, where the place of the error does not show it. */
  title?: string;
  /** `warning` is for a fault of something that still runs. */
  tone?: "danger" | "warning";
  action?: ReactNode;
  className?: string;
}

/** Show an error with its code, location, next step and log tail. */
export function Problem({ error, title, tone = "danger", action, className }: ProblemProps) {
  const t = useT();
  const problem = toProblem(error);
  const own = OWN_MESSAGES.get(problem.code);
  const hint = own ? t(own.hint) : problem.hint;
  const summary = summarizeError(tone === "warning" ? "SmokeTestFailed" : problem.code);
  const message = own ? [t(own.title)] : [summary, problem.detail];
  const [headline = "", ...details] = [title ?? "", ...message].filter(Boolean);
  const places = new Set([problem.component, problem.where].filter(Boolean));
  return (
    <Alert tone={tone} title={<InlineCode text={headline} />} action={action} className={className}>
      {details.map((line, index) => (
        <p key={index} className="whitespace-pre-line">
          <InlineCode text={line} />
        </p>
      ))}
      {hint && (
        <p>
          <span className="mr-2 font-medium">{t("nextStep")}</span>
          <Hint problem={{ ...problem, hint }} />
        </p>
      )}
      <p className={cn("font-mono text-xs", tone === "danger" ? "text-danger" : "text-warning")}>
        {[problem.code, ...places].join(" · ")}
      </p>
      {problem.log.length > 0 && (
        <pre
          tabIndex={0}
          title={t("logTail")}
          className="max-h-48 overflow-auto rounded-md border bg-surface p-2 text-xs"
        >
          {problem.log.join("\n")}
        </pre>
      )}
    </Alert>
  );
}
