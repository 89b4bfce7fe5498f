/** Vite configuration of the console, for its build and its development server. */
import { join, relative } from "node:path";
import { defaultClientConditions, defineConfig } from "vite";
import { ROOT } from "../../scripts/bootstrap.mjs";
import { noticesOf } from "../../scripts/notices.mjs";

/** The licences of what the page contains travel with it. */
const notices = {
  name: "notices",
  generateBundle(_options, bundle) {
    const ids = Object.values(bundle).flatMap((part) =>
      part.type === "chunk" ? part.moduleIds : [],
    );
    const paths = ids.filter((id) => id.startsWith(ROOT)).map((id) => relative(ROOT, id));
    // The font comes by the style sheet, which is no module.
    paths.push("node_modules/@fontsource-variable/geist/package.json");
    const inputs = Object.fromEntries(paths.map((path) => [path, {}]));
    this.emitFile({ type: "asset", fileName: "licenses.txt", source: noticesOf({ inputs }) });
  },
};

/** The node to which the development server (`npm run dev -w @kqueuey/console`) proxies API calls. */
const node = process.env.KQUEUEY_URL ?? "http://127.0.0.1:9324";

export default defineConfig({
  root: join(ROOT, "packages", "console"),
  base: "/console/",
  // Resolve the contract package to its sources, so that the console needs no earlier build step.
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
  plugins: [notices],
  server: { proxy: { "/kqueuey.v1.": node, "/members": node } },
});
