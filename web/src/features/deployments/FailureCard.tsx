import { useMemo } from "react";
import type { Schemas } from "@/api/client";
import { Problem } from "@/components";
import { LogViewer, toLogLines } from "@/components/logs";
import { useT } from "./locales";

/** Show why a deployment failed: the component, the code, the next step and the last log lines. */
export function FailureCard({ id, failure }: { id: string; failure: Schemas["DeploymentFailure"] }) {
  const t = useT();
  const lines = useMemo(() => toLogLines(failure.log), [failure.log]);
  return (
    <section aria-label={t("failure.title")} className="flex flex-col gap-4">
      <Problem error={{ ...failure, log: [] }} />
      {lines.length > 0 && (
        <LogViewer
          title={failure.component ? t("failure.logOf", { component: failure.component }) : t("failure.log")}
          label={t("failure.log")}
          lines={lines}
          fileName={`${id}-failure.log`}
          maxRows={12}
        />
      )}
    </section>
  );
}
