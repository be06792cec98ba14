import { cn } from "@/lib/cn";
import { Badge, type Tone } from "./Badge";
import { useT } from "./locales";

const TONES = {
  idle: "neutral",
  importing: "progress",
  deploying: "progress",
  running: "success",
  "with-problems": "warning",
  degraded: "warning",
  stopping: "progress",
  stopped: "neutral",
  failed: "danger",
  deleting: "progress",
  changing: "progress",
  completed: "success",
  "in-progress": "progress",
  succeeded: "success",
  "rolled-back": "warning",
  cancelled: "neutral",
  pending: "neutral",
  created: "info",
  exited: "neutral",
  lost: "danger",
  removed: "neutral",
  active: "success",
  unreachable: "danger",
  draining: "warning",
  unverified: "neutral",
  alive: "success",
  suspect: "warning",
  dead: "danger",
  left: "neutral",
  revoked: "danger",
  connected: "success",
  disconnected: "neutral",
  error: "danger",
  warning: "warning",
  healthy: "success",
  unhealthy: "danger",
  unknown: "neutral",
  "in-use": "success",
  orphaned: "warning",
  ready: "success",
  restoring: "progress",
  expired: "warning",
  ejected: "warning",
  corrupt: "danger",
  partial: "warning",
  copying: "progress",
  unbinding: "progress",
  cordoned: "warning",
  starting: "progress",
  failing: "danger",
  untrusted: "warning",
  progressing: "progress",
  "awaiting-approval": "warning",
  switched: "info",
  promoting: "progress",
  "rolling-back": "progress",
  promoted: "success",
  superseded: "neutral",
  "awaiting-confirmation": "warning",
} as const;

const DOT_COLORS: Record<Tone, string> = {
  neutral: "bg-muted",
  accent: "bg-accent",
  success: "bg-success",
  warning: "bg-warning",
  danger: "bg-danger",
  info: "bg-info",
};

/** A state of an application, component, deployment, instance, provider, peer, volume, resource, service, replica, backup or move. */
export type Status = keyof typeof TONES;

/** Return the color in which a state is shown. */
export function getStatusTone(status: Status): Tone {
  const tone = TONES[status] ?? "neutral";
  return tone === "progress" ? "info" : tone;
}

/** Return a function that translates a state. */
export function useStatusLabel(): (status: Status) => string {
  const t = useT();
  return (status) => (status in TONES ? t(`status.${status}`) : status);
}

interface StatusBadgeProps {
  status: Status;
  /** A running deployment is unfinished, whereas a running application is healthy. */
  kind?: "deployment";
  className?: string;
}

/** Show a state with its color and translated name. */
export function StatusBadge({ status, kind, className }: StatusBadgeProps) {
  const label = useStatusLabel();
  const shown = kind === "deployment" && status === "running" ? "in-progress" : status;
  return (
    <Badge tone={getStatusTone(shown)} className={className} data-status={status}>
      <StatusDot tone={getStatusTone(shown)} pulse={TONES[shown] === "progress"} />
      {label(shown)}
    </Badge>
  );
}

/** Show a colored dot. It is decorative, so put text beside it. */
export function StatusDot({ tone, pulse, className }: { tone: Tone; pulse?: boolean; className?: string }) {
  return (
    <span
      aria-hidden
      className={cn(
        "inline-block size-1.5 shrink-0 rounded-full",
        DOT_COLORS[tone],
        pulse && "animate-pulse",
        className,
      )}
    />
  );
}
