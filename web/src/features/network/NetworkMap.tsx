import { lazy, Suspense } from "react";
import { useNavigate } from "react-router";
import { QueryState, Skeleton } from "@/components";
import { cn } from "@/lib/cn";
import { loadModule } from "@/lib/retry";
import { useT } from "./locales";
import type { NetworkNode } from "./nodes";
import { useNetwork } from "./queries";

const MapCanvas = lazy(() => loadModule(() => import("./MapCanvas")));

/** Up to three nodes form a row, or a column on a phone. */
const HEIGHTS = ["h-56", "h-96 sm:h-64", "h-120 sm:h-64"];

interface NetworkMapProps {
  /** Called when a node is chosen. By default, the Network page opens with its details. */
  onSelect?: (node: NetworkNode) => void;
  className?: string;
}

/** Show the live map of nodes, links, latencies and applications. It loads its own data and the graph library. */
export function NetworkMap({ onSelect, className }: NetworkMapProps) {
  const t = useT();
  const navigate = useNavigate();
  const { query, nodes } = useNetwork();
  const skeleton = <Skeleton className="absolute inset-4 h-auto" />;
  const select = onSelect ?? (({ id }: NetworkNode) => void navigate(`/network?node=${encodeURIComponent(id)}`));
  const height = HEIGHTS[Math.max(nodes.length, 1) - 1] ?? "h-120";
  return (
    <figure aria-label={t("map.label")} className={cn("relative min-w-0 overflow-hidden", height, className)}>
      <QueryState query={query} loading={skeleton}>
        {() => (
          <Suspense fallback={skeleton}>
            <MapCanvas nodes={nodes} onSelect={select} />
          </Suspense>
        )}
      </QueryState>
    </figure>
  );
}
