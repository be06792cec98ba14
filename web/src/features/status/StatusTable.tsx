import { useVirtualizer } from "@tanstack/react-virtual";
import { useRef, useState } from "react";
import { Th } from "@/components";
import { ActionDialog } from "@/features/app/ActionDialog";
import { useT } from "./locales";
import { ROW_HEIGHT, type RowAction, StatusRow } from "./StatusRow";
import type { AppStatus } from "./statuses";

const COLUMNS = [
  { key: "name", className: "w-46 md:w-auto" },
  { key: "status", className: "w-30" },
  { key: "uptime", className: "w-32" },
  { key: "cpu", className: "w-38" },
  { key: "memory", className: "w-38" },
  { key: "network", className: "w-28" },
  { key: "nodes", className: "w-40" },
] as const;

/** Show a row for each application. Only the rows in view are rendered, so the list can be very long. */
export function StatusTable({ apps }: { apps: readonly AppStatus[] }) {
  const t = useT();
  const scroller = useRef<HTMLDivElement>(null);
  // The dialog lives here, because its row may scroll away or be filtered out.
  const [pending, setPending] = useState<RowAction | null>(null);
  const virtualizer = useVirtualizer({
    count: apps.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    overscan: 10,
  });
  const rows = virtualizer.getVirtualItems();
  return (
    <div
      ref={scroller}
      tabIndex={0}
      className="relative max-h-[max(24rem,calc(100dvh-20rem))] scroll-pt-9 overflow-auto rounded-b-lg [overflow-anchor:none]"
    >
      <table
        aria-label={t("table")}
        aria-rowcount={apps.length + 1}
        className="w-full table-fixed text-left md:min-w-264"
      >
        <thead className="sticky top-0 z-10 bg-surface shadow-[0_1px_var(--color-line)]">
          <tr aria-rowindex={1}>
            {COLUMNS.map(({ key, className }) => (
              <Th key={key} className={className} title={key === "cpu" || key === "memory" ? t("ofLimit") : undefined}>
                {t(`columns.${key}`)}
              </Th>
            ))}
            <Th className="sticky right-0 w-13 bg-surface max-md:shadow-[inset_1px_0_var(--color-line)]">
              <span className="sr-only">{t("columns.actions")}</span>
            </Th>
          </tr>
        </thead>
        <tbody>
          <Spacer height={rows[0]?.start ?? 0} />
          {rows.map(({ index }) => {
            const app = apps[index];
            return app && <StatusRow key={app.id} app={app} rowIndex={index + 2} onAction={setPending} />;
          })}
          <Spacer height={virtualizer.getTotalSize() - (rows.at(-1)?.end ?? 0)} />
        </tbody>
      </table>
      {pending && <ActionDialog {...pending} onClose={() => setPending(null)} />}
    </div>
  );
}

function Spacer({ height }: { height: number }) {
  return height > 0 && <tr aria-hidden style={{ height }} />;
}
