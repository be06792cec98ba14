import { useQueries } from "@tanstack/react-query";
import { useWindowVirtualizer } from "@tanstack/react-virtual";
import { useLayoutEffect, useRef, useState } from "react";
import { ErrorState, Skeleton } from "@/components";
import type { App } from "../app/queries";
import { AppCard, type CardHandlers } from "./AppCard";
import { listPages } from "./filters";
import { type Criteria, PAGE_SIZE, pageQuery } from "./queries";

const ROW_HEIGHT = 200;
const MIN_CARD_WIDTH = 300;
const MAX_COLUMNS = 4;

interface AppGridProps extends CardHandlers {
  criteria: Criteria;
  total: number;
  selection: ReadonlyMap<string, App>;
}

/** Show the cards of the matching applications. Only the rows near the viewport are rendered and loaded. */
export function AppGrid({ criteria, total, selection, ...handlers }: AppGridProps) {
  const { ref, columns, top } = useGridGeometry();
  const virtualizer = useWindowVirtualizer({
    count: Math.ceil(total / columns),
    estimateSize: () => ROW_HEIGHT,
    overscan: 4,
    scrollMargin: top,
  });
  const rows = virtualizer.getVirtualItems();
  const pages = listPages((rows[0]?.index ?? 0) * columns, (rows.at(-1)?.index ?? 0) * columns, PAGE_SIZE);
  const queries = useQueries({ queries: pages.map((page) => pageQuery(criteria, page)) });
  return (
    <div ref={ref} className="relative" style={{ height: virtualizer.getTotalSize() }}>
      {rows.map((row) => {
        const first = row.index * columns;
        const query = queries[pages.indexOf(Math.floor(first / PAGE_SIZE))];
        const apps = query?.data?.apps.slice(first % PAGE_SIZE).slice(0, columns);
        const style = {
          height: ROW_HEIGHT,
          transform: `translateY(${row.start - top}px)`,
          gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))`,
        };
        return (
          <div key={row.key} className="absolute inset-x-0 top-0 grid gap-3 pb-3" style={style}>
            {apps?.map((app) => (
              <AppCard
                key={`${app.controller} ${app.name}`}
                app={app}
                selected={selection.has(app.name)}
                {...handlers}
              />
            ))}
            {!apps && query?.error && (
              <ErrorState error={query.error} onRetry={query.refetch} className="col-span-full" />
            )}
            {!apps &&
              !query?.error &&
              [...Array(Math.min(columns, total - first)).keys()].map((column) => (
                <Skeleton key={column} className="h-full rounded-lg" />
              ))}
          </div>
        );
      })}
    </div>
  );
}

function useGridGeometry() {
  const ref = useRef<HTMLDivElement>(null);
  const [columns, setColumns] = useState(1);
  const [top, setTop] = useState(0);
  useLayoutEffect(() => {
    const measure = () => {
      const box = ref.current?.getBoundingClientRect();
      if (!box) return;
      setColumns(Math.min(Math.max(Math.floor(box.width / MIN_CARD_WIDTH), 1), MAX_COLUMNS));
      setTop(Math.round(box.top + window.scrollY));
    };
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(document.body);
    return () => observer.disconnect();
  }, []);
  return { ref, columns, top };
}
