import { useQuery } from "@tanstack/react-query";
import { Equal, Lock } from "lucide-react";
import { api, type Schemas, unwrap } from "@/api/client";
import { Badge, EmptyState, QueryState } from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";

const TONES = { added: "success", removed: "danger", changed: "info" } as const;

/** Show the configuration changes from revision `since` to revision `number`. Secrets have no values. */
export function RevisionChanges({ app, since, number }: { app: string; since: number; number: number }) {
  const t = useT();
  const query = useQuery({
    queryKey: ["app", app, "revision-changes", since, number],
    queryFn: () =>
      unwrap(
        api.GET("/api/v1/apps/{app}/revisions/{number}/changes", {
          params: { path: { app, number }, query: { since } },
        }),
      ),
  });
  return (
    <QueryState query={query}>
      {({ changes }) =>
        changes.length === 0 ? (
          <EmptyState icon={Equal} title={t("revisions.same")} description={t("revisions.sameHint")} />
        ) : (
          <ul aria-label={t("revisions.changes")} className="divide-y">
            {changes.map((change) => (
              <Change key={`${change.component}/${change.field}`} change={change} />
            ))}
          </ul>
        )
      }
    </QueryState>
  );
}

function Change({ change }: { change: Schemas["RevisionChange"] }) {
  const t = useT();
  return (
    <li className="flex flex-col gap-2 px-4 py-3">
      <div className="flex flex-wrap items-center gap-x-2 gap-y-1">
        <span className="font-medium">{change.component || t("variables.application")}</span>
        <code className="text-xs text-muted wrap-anywhere">{change.field || t("revisions.wholeComponent")}</code>
        <span className="ml-auto flex gap-1.5">
          {change.secret && (
            <Badge>
              <Lock />
              {t("variables.secret")}
            </Badge>
          )}
          <Badge tone={TONES[change.change]}>{t(`revisions.change.${change.change}`)}</Badge>
        </span>
      </div>
      {!change.secret && (
        <div className="overflow-hidden rounded-md font-mono text-xs">
          {change.before !== null && <Line sign="−" text={change.before} />}
          {change.after !== null && <Line sign="+" text={change.after} />}
        </div>
      )}
    </li>
  );
}

function Line({ sign, text }: { sign: "−" | "+"; text: string }) {
  return (
    <div className={cn("flex gap-2 px-2 py-1", sign === "+" ? "bg-success-soft" : "bg-danger-soft")}>
      <span className={cn("select-none", sign === "+" ? "text-success" : "text-danger")}>{sign}</span>
      <span className="min-w-0 whitespace-pre-wrap wrap-anywhere">{text}</span>
    </div>
  );
}
