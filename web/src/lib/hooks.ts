import { useEffect, useState } from "react";
import { useSearchParams } from "react-router";

/** Return the current time in milliseconds, and render again every `intervalMs`. */
export function useNow(intervalMs = 1000): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), intervalMs);
    return () => clearInterval(timer);
  }, [intervalMs]);
  return Date.now();
}

/** Return `value` once it has stopped changing for `delayMs`. */
export function useDebounced<T>(value: T, delayMs = 200): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value, delayMs]);
  return settled;
}

/** Keep a value in the query string. The parameter is omitted while it equals `fallback`. */
export function useQueryParam(name: string, fallback = ""): [string, (value: string) => void] {
  const [params, setParams] = useSearchParams();
  const setValue = (value: string) => {
    const next = new URLSearchParams(window.location.search);
    if (value === fallback) next.delete(name);
    else next.set(name, value);
    setParams(next, { replace: true, preventScrollReset: true, flushSync: true });
  };
  return [params.get(name) ?? fallback, setValue];
}

/** Ask before the page is closed or reloaded, while the component is mounted. */
export function useUnloadWarning(): void {
  useEffect(() => {
    const askFirst = (event: Event) => event.preventDefault();
    window.addEventListener("beforeunload", askFirst);
    return () => window.removeEventListener("beforeunload", askFirst);
  }, []);
}

/** Show `title` in the browser tab while the component is mounted. */
export function useDocumentTitle(title: string | undefined): void {
  useEffect(() => {
    if (!title) return;
    document.title = `${title} · IARNet`;
    return () => {
      document.title = "IARNet";
    };
  }, [title]);
}
