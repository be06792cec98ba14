import { Meter } from "@/components";
import { cn } from "@/lib/cn";
import { formatNumber, formatPercent } from "@/lib/format";
import { useT } from "./locales";
import type { Provider } from "./queries";
import { type AmountKind, formatAmount } from "./summary";

/** Show how much of a provider's CPU, memory, storage or GPUs is in use. Without a connection, only the total. */
export function AmountMeter(props: { provider: Provider; kind: AmountKind; className?: string }) {
  const { provider, kind, className } = props;
  const t = useT();
  const amount = provider[kind];
  if (!amount?.total) return <span className="text-xs text-muted">{t("unmeasured")}</span>;
  const total = formatAmount(kind, amount.total);
  if (provider.status !== "connected") return <span className="text-xs text-muted">{total}</span>;
  const used = kind === "cpu" ? formatNumber(amount.used, 2) : formatAmount(kind, amount.used);
  return (
    <div className={cn("flex flex-col gap-1.5", className)}>
      <div className="flex justify-between gap-2 whitespace-nowrap text-xs tabular-nums">
        <span>
          {used} <span className="text-muted">/ {total}</span>
        </span>
        <span className="text-muted">{formatPercent(Math.min(amount.used / amount.total, 1))}</span>
      </div>
      <Meter label={t(kind)} value={amount.used} max={amount.total} />
    </div>
  );
}
