import { fileURLToPath } from "node:url";
import tailwindcss from "@tailwindcss/vite";
import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

export default defineConfig({
  base: "/ui/",
  plugins: [react(), tailwindcss()],
  resolve: { alias: { "@": fileURLToPath(new URL("src", import.meta.url)) } },
  build: {
    outDir: "../api/console/static",
    emptyOutDir: true,
    // Inlined assets would need `data:` in the Content-Security-Policy.
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 4000,
    rolldownOptions: {
      output: {
        codeSplitting: {
          groups: [
            // Claimed first, because the other groups would take the dependencies that they share with it.
            { name: "index", tags: ["$initial"] },
            // Otherwise each icon that two pages share is a request of its own.
            { name: "icons", test: /node_modules.lucide-react/ },
            // Monaco would load each language on demand, without retrying. Its translations must run before it does.
            { name: "monaco", test: /node_modules.monaco-editor.(?!.*nls.lang)(?!.*\?worker)/ },
          ],
        },
      },
    },
  },
});
