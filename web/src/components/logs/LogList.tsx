import { useVirtualizer } from "@tanstack/react-virtual";
import { type ComponentProps, useCallback, useEffect, useLayoutEffect, useRef } from "react";
import { cn } from "@/lib/cn";
import { LogRow } from "./LogRow";
import type { LogLine } from "./lines";

const ROW_HEIGHT = 20;
const PADDING = 8;

interface LogListProps extends Omit<ComponentProps<typeof LogRow>, "line" | "current"> {
  label: string;
  lines: readonly LogLine[];
  maxRows: number | undefined;
  /** Index of the line to show and emphasize. */
  currentIndex: number | undefined;
  /** Keep the last line in view. */
  following: boolean;
  /** Called when the user scrolls away from the end, or back to it. */
  onFollowingChange: (following: boolean) => void;
}

/** Show lines in a scrolling area that renders only the visible ones. */
export function LogList(props: LogListProps) {
  const { label, lines, maxRows, currentIndex, following, onFollowingChange, ...row } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const lastTop = useRef(0);
  const virtualizer = useVirtualizer({
    count: lines.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    getItemKey: useCallback((index: number) => lines[index]?.id ?? -1, [lines]),
    overscan: 15,
    paddingStart: PADDING,
    paddingEnd: PADDING,
    useFlushSync: false,
  });
  const items = virtualizer.getVirtualItems();
  const height = virtualizer.getTotalSize();

  // After every render, because new lines, measured rows and a resized window all move the end.
  useLayoutEffect(() => {
    if (!following || !scroller.current) return;
    if (scroller.current.scrollTop < lastTop.current && !isAtEnd(scroller.current)) return; // see `onScroll`
    scroller.current.scrollTop = height;
    lastTop.current = scroller.current.scrollTop;
  });
  useLayoutEffect(() => {
    if (!following || !scroller.current) return;
    scroller.current.scrollTop = scroller.current.scrollHeight;
    lastTop.current = scroller.current.scrollTop;
  }, [following]);
  useEffect(() => {
    if (currentIndex === undefined || !row.pattern) return;
    virtualizer.scrollToIndex(currentIndex, { align: "center" });
  }, [currentIndex, row.pattern, virtualizer]);
  const revealMatch = useCallback((element: HTMLElement | null) => {
    const [mark, area] = [element?.querySelector("mark"), scroller.current];
    if (mark && area) area.scrollLeft = Math.max(0, mark.offsetLeft - area.clientWidth * 0.7);
  }, []);

  function onScroll() {
    if (!scroller.current) return;
    const moved = scroller.current.scrollTop - lastTop.current;
    lastTop.current = scroller.current.scrollTop;
    if (moved < 0 && following && !isAtEnd(scroller.current)) onFollowingChange(false);
    if (moved > 0 && !following && currentIndex === undefined && isAtEnd(scroller.current)) onFollowingChange(true);
  }

  return (
    <div
      ref={scroller}
      role="log"
      aria-label={label}
      aria-live="off"
      tabIndex={0}
      onScroll={onScroll}
      style={maxRows ? { maxHeight: maxRows * ROW_HEIGHT + 2 * PADDING } : { height: 0 }}
      className="min-h-0 flex-auto overflow-auto font-mono text-xs/5 -outline-offset-2 [overflow-anchor:none]"
    >
      <div className="relative" style={{ height }}>
        <div className={cn("absolute min-w-full", row.wrap ? "w-full" : "w-max")} style={{ top: items[0]?.start }}>
          {items.map(({ index, key }) => (
            <div key={key} data-index={index} ref={virtualizer.measureElement}>
              <div ref={index === currentIndex ? revealMatch : undefined}>
                <LogRow line={lines[index] as LogLine} current={index === currentIndex} {...row} />
              </div>
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

function isAtEnd(element: HTMLElement): boolean {
  return element.scrollHeight - element.scrollTop - element.clientHeight < ROW_HEIGHT / 2;
}
