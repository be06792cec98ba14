import { createPersistentStore, createStore, useStore } from "./store";

export type Theme = "light" | "dark";

/** The theme that the user chose, or `null` to follow the system. */
export const themeChoice = createPersistentStore("iarnet.theme");
const theme = createStore<Theme>("light");

/** Apply the chosen theme to the document, now and whenever it changes. */
export function watchTheme(): void {
  const system = matchMedia("(prefers-color-scheme: dark)");
  const apply = () => {
    const dark = themeChoice.get() === "dark" || (themeChoice.get() !== "light" && system.matches);
    document.documentElement.classList.toggle("dark", dark);
    theme.set(dark ? "dark" : "light");
  };
  system.addEventListener("change", apply);
  themeChoice.subscribe(apply);
  apply();
}

/** Return the theme in effect. */
export function useTheme(): Theme {
  return useStore(theme);
}

/** Return the current value of a color token, such as `chart-1`, for libraries that draw on a canvas. */
export function readColor(token: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--color-${token}`).trim();
}
