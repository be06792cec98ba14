import { lazy, Suspense } from "react";
import { cn } from "@/lib/cn";
import { loadModule } from "@/lib/retry";
import { Skeleton } from "../States";
import { useT } from "./locales";
import type { ComponentGraphProps } from "./types";

export * from "./kinds";
export * from "./stacks";
export * from "./types";

const GraphCanvas = lazy(() => loadModule(() => import("./GraphCanvas")));

/** Show components and their dependencies, laid out automatically. The graph library loads on demand. */
export function ComponentGraph({ label, className, ...props }: ComponentGraphProps) {
  const t = useT();
  return (
    <figure aria-label={label ?? t("label")} className={cn("relative h-80 min-w-0 overflow-hidden", className)}>
      <Suspense fallback={<Skeleton className="absolute inset-4 h-auto" />}>
        <GraphCanvas {...props} />
      </Suspense>
    </figure>
  );
}
