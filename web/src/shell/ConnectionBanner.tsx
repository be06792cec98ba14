import { LoaderCircle } from "lucide-react";
import { useEffect, useRef } from "react";
import { useConnection } from "@/api/live";
import { toast } from "@/components/toast";
import { useDebounced } from "@/lib/hooks";
import { useT } from "./locales";

/** Say that the node is unreachable, and later that it is back. An immediate reconnection is not mentioned. */
export function ConnectionBanner() {
  const t = useT();
  const isDown = useDebounced(useConnection() === "disconnected", 400);
  const wasDown = useRef(false);
  useEffect(() => {
    if (wasDown.current && !isDown) toast.success(t("connection.restored"));
    wasDown.current = isDown;
  }, [isDown, t]);
  if (!isDown) return null;
  return (
    <div role="alert" className="flex items-start gap-2.5 border-b border-warning/25 bg-warning-soft px-4 py-2 lg:px-8">
      <LoaderCircle className="mt-0.5 size-4 shrink-0 animate-spin text-warning" />
      <p>
        <span className="mr-2 font-medium">{t("connection.lost")}</span>
        {t("connection.lostHint")}
      </p>
    </div>
  );
}
