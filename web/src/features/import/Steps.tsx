import { Check } from "lucide-react";
import { cn } from "@/lib/cn";
import { useT } from "./locales";

const STEPS = ["repository", "components", "plan"] as const;

/** Show the steps of an import and which of them are done. */
export function Steps({ current }: { current: (typeof STEPS)[number] }) {
  const t = useT();
  const position = STEPS.indexOf(current);
  return (
    <ol aria-label={t("steps")} className="flex items-center gap-2 text-[13px] sm:gap-3">
      {STEPS.map((step, index) => (
        <li
          key={step}
          aria-current={step === current ? "step" : undefined}
          className={cn(
            "flex items-center gap-2 whitespace-nowrap not-last:after:h-px not-last:after:w-2 not-last:after:bg-line-strong sm:not-last:after:ml-1 sm:not-last:after:w-10",
            step === current ? "font-medium" : "text-muted",
          )}
        >
          <span
            aria-hidden
            className={cn(
              "grid size-5 place-items-center rounded-full text-xs font-medium",
              index < position && "bg-success-soft text-success",
              index === position && "bg-primary text-white",
              index > position && "border border-line-strong",
            )}
          >
            {index < position ? <Check className="size-3" /> : index + 1}
          </span>
          {t(`step.${step}`)}
        </li>
      ))}
    </ol>
  );
}
