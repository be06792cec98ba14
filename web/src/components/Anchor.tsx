import { type ReactNode, useEffect, useRef } from "react";
import { useLocation } from "react-router";

/** Group cards under an ID, and scroll to them when the URL's fragment names it. */
export function Anchor({ id, children }: { id: string; children: ReactNode }) {
  const ref = useRef<HTMLDivElement>(null);
  const location = useLocation();
  useEffect(() => {
    if (location.hash !== `#${id}`) return;
    // The cards above grow while they load. The observer also reports the initial size.
    const observer = new ResizeObserver(() => {
      ref.current?.scrollIntoView();
      if (!document.querySelector("[data-loading]")) observer.disconnect();
    });
    observer.observe(document.body);
    return () => observer.disconnect();
  }, [location, id]);
  return (
    <div ref={ref} id={id} className="flex scroll-mt-16 flex-col gap-4 empty:hidden">
      {children}
    </div>
  );
}
