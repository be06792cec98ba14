import { useSyncExternalStore } from "react";

/** A value outside React that components can subscribe to. */
export interface Store<T> {
  get: () => T;
  set: (value: T) => void;
  subscribe: (listener: () => void) => () => void;
}

/** Create a store that notifies its listeners whenever the value changes. */
export function createStore<T>(initial: T): Store<T> {
  let current = initial;
  const listeners = new Set<() => void>();
  return {
    get: () => current,
    set(value) {
      if (Object.is(value, current)) return;
      current = value;
      for (const listener of [...listeners]) listener();
    },
    subscribe(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
}

/** Create a store that is kept in `localStorage` and shared by all tabs. `null` means unset. */
export function createPersistentStore(key: string): Store<string | null> {
  if (typeof window === "undefined") return createStore<string | null>(null);
  const store = createStore(localStorage.getItem(key));
  window.addEventListener("storage", () => store.set(localStorage.getItem(key)));
  return {
    ...store,
    set(value) {
      if (value === null) localStorage.removeItem(key);
      else localStorage.setItem(key, value);
      store.set(value);
    },
  };
}

/** Create a store whose value each tab keeps for itself. A new tab starts with the value that was set last. */
export function createTabStore(key: string): Store<string | null> {
  if (typeof window === "undefined") return createStore<string | null>(null);
  const store = createStore((sessionStorage.getItem(key) ?? localStorage.getItem(key)) || null);
  store.subscribe(() => {
    for (const storage of [sessionStorage, localStorage]) storage.setItem(key, store.get() ?? "");
  });
  return store;
}

/** Return a store's value, and render again when it changes. */
export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}
