import { CircleCheck, CircleDashed, CircleX, TriangleAlert } from "lucide-react";
import type { Schemas } from "@/api/client";
import { Problem } from "@/components";
import { cn } from "@/lib/cn";
import { useT } from "./locales";

const STYLES = {
  passed: { Icon: CircleCheck, color: "text-success" },
  warning: { Icon: TriangleAlert, color: "text-warning" },
  failed: { Icon: CircleX, color: "text-danger" },
  skipped: { Icon: CircleDashed, color: "text-muted" },
};

/** Show each step of a connection test, and the error of the one that failed. */
export function CheckList({ checks }: { checks: readonly Schemas["ConnectionCheck"][] }) {
  const t = useT();
  const failed = checks.find((check) => check.status === "failed");
  return (
    <div className="flex flex-col gap-3">
      <ul aria-label={t("checks.label")} className="divide-y rounded-lg border text-[13px]">
        {checks.map(({ name, status, message, hint }) => {
          const { Icon, color } = STYLES[status];
          return (
            <li key={name} className="flex items-start gap-2.5 px-3 py-2">
              <Icon className={cn("mt-0.5 size-4 shrink-0", color)} />
              <span className="w-22 shrink-0 font-medium">{t(`checks.${name}`)}</span>
              <span className="min-w-0 flex-1 text-muted wrap-anywhere">
                {status !== "failed" && `${message} ${hint}`}
              </span>
              <span className={cn("shrink-0", color)}>{t(`checks.${status}`)}</span>
            </li>
          );
        })}
      </ul>
      {failed && <Problem error={failed} />}
    </div>
  );
}
