import { Play, RotateCw, Square, Trash2, X } from "lucide-react";
import { useCan } from "@/access";
import { Button, IconButton } from "@/components";
import { useT as useAppT } from "../app/locales";
import type { App } from "../app/queries";
import type { BulkAction } from "./bulk";
import { useT } from "./locales";

const ACTIONS = [
  ["run", Play],
  ["stop", Square],
  ["restart", RotateCw],
  ["delete", Trash2],
] as const;

interface SelectionBarProps {
  apps: readonly App[];
  onAction: (action: BulkAction) => void;
  onClear: () => void;
}

/** Offer actions on the selected applications, in a bar that stays in view. */
export function SelectionBar({ apps, onAction, onClear }: SelectionBarProps) {
  const can = useCan();
  const t = useT();
  const appT = useAppT();
  return (
    <section
      aria-label={t("bulk.label")}
      className="sticky bottom-4 z-10 mx-auto mt-auto flex flex-wrap items-center justify-center gap-1.5 rounded-xl border bg-raised py-2 pr-2 pl-4 shadow-lg"
    >
      <span className="mr-2 text-[13px] font-medium">{t("selected", { count: apps.length })}</span>
      {ACTIONS.filter(([action]) => action !== "delete" || apps.every(({ project }) => can("app.delete", project))).map(
        ([action, Icon]) => (
          <Button
            key={action}
            size="sm"
            className={action === "delete" ? "text-danger" : undefined}
            onClick={() => onAction(action)}
          >
            <Icon className="max-sm:hidden" />
            {action === "run" ? t("run") : appT(`action.${action}.label`)}
          </Button>
        ),
      )}
      <IconButton size="sm" label={t("clearSelection")} onClick={onClear}>
        <X />
      </IconButton>
    </section>
  );
}
