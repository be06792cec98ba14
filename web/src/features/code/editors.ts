import { lazy } from "react";
import { getLanguage } from "@/i18n";
import { loadModule } from "@/lib/retry";

/** The editor of one file. Monaco loads when it is first shown. */
export const TextEditor = lazy(async () => ({ default: (await loadEditors()).TextEditor }));

/** The comparison of two texts. Monaco loads when it is first shown. */
export const DiffEditor = lazy(async () => ({ default: (await loadEditors()).DiffEditor }));

async function loadEditors() {
  // Monaco reads its translations once, while it loads.
  if (getLanguage() === "zh") await loadModule(() => import("monaco-editor/nls/lang/zh-cn"));
  return loadModule(() => import("./MonacoEditors"));
}
