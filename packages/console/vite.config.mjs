/** Vite configuration of the console, for its build and its development server. */
import { fileURLToPath } from "node:url";
import { defaultClientConditions, defineConfig } from "vite";

/** The node to which the development server (`npm run dev -w @kqueuey/console`) proxies API calls. */
const node = process.env.KQUEUEY_URL ?? "http://127.0.0.1:9324";

export default defineConfig({
  root: fileURLToPath(new URL(".", import.meta.url)),
  base: "/console/",
  // Resolve the workspace packages to their sources, so that the console needs no earlier build step.
  resolve: { conditions: ["dev", ...defaultClientConditions] },
  build: {
    outDir: "site",
    emptyOutDir: true,
    target: "es2023",
    modulePreload: { polyfill: false },
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 1_000,
    rolldownOptions: {
      // Ignore the "use client" directives of libraries: all of this code runs in the browser.
      onLog: (level, log, defaultHandler) => {
        if (log.code !== "MODULE_LEVEL_DIRECTIVE") defaultHandler(level, log);
      },
    },
  },
  server: { proxy: { "/kqueuey.v1.": node } },
});
