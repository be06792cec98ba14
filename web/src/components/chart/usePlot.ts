import "uplot/dist/uPlot.min.css";
import { useEffect, useRef, useState } from "react";
import uPlot from "uplot";
import { useTheme } from "@/lib/theme";
import { buildOptions, type PlotStyle } from "./options";

/** The index of the time under the cursor, and its distance in pixels from the left edge of the chart. */
export interface Cursor {
  index: number;
  left: number;
  isInRightHalf: boolean;
}

/** Draw a plot in the element that gets `ref`, and keep it in step with the data, the theme and the element's width. */
export function usePlot(style: PlotStyle, data: uPlot.AlignedData) {
  const ref = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<uPlot | null>(null);
  const [index, setIndex] = useState<number | null>(null);
  const styleKey = JSON.stringify([style, useTheme()]);

  // New data needs no new plot, and styleKey stands for the style.
  useEffect(() => {
    const element = ref.current;
    if (!element) return;
    const created = new uPlot(buildOptions(style, element.clientWidth, setIndex), data, element);
    const observer = new ResizeObserver(() => {
      if (element.clientWidth !== created.width) created.setSize({ width: element.clientWidth, height: style.height });
    });
    observer.observe(element);
    setPlot(created);
    return () => {
      observer.disconnect();
      created.destroy();
      setIndex(null);
    };
  }, [styleKey]);

  useEffect(() => {
    if (plot?.root.isConnected) plot.setData(data);
  }, [plot, data]);

  /** Put the cursor on the time with this index, or hide it. */
  function moveCursor(to: number | null): void {
    const time = to === null ? undefined : data[0][to];
    plot?.setCursor(time === undefined ? { left: -10, top: -10 } : { left: plot.valToPos(time, "x"), top: 0 });
  }

  const time = index === null ? undefined : data[0][index];
  let cursor: Cursor | null = null;
  if (plot && index !== null && time !== undefined) {
    const left = plot.bbox.left / devicePixelRatio + plot.valToPos(time, "x");
    cursor = { index, left, isInRightHalf: left > plot.width / 2 };
  }
  return { ref, cursor, moveCursor };
}
