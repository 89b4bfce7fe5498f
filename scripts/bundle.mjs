/**
 * `node scripts/bundle.mjs`: bundles the compiled `kqueuey` program and its dependencies into a few files, and copies
 * the console and the alert rules next to them. A node that loads every module from its own file takes twice as long to
 * start.
 */
import { cpSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

import { buildConsole, CONSOLE_PAGE, CONSOLE_SITE } from "../packages/console/build.mjs";
import { ROOT } from "./bootstrap.mjs";
import { noticesOf } from "./notices.mjs";
import { privateMembers } from "./private-members.mjs";

const FOLDER = join(ROOT, "packages", "cli", "bundle");
const ALERT_RULES = join(ROOT, "deploy", "prometheus", "alerts.yaml");

if (!isUpToDate()) {
  // Chunk names contain content hashes, so old chunks would accumulate.
  rmSync(FOLDER, { recursive: true, force: true });
  // Rolldown keeps top-level constants as `const`, which V8 folds into optimised code. esbuild turns them into `var`.
  const { build } = await import("rolldown");
  const { output } = await build({
    cwd: ROOT,
    input: [
      "packages/cli/dist/main.js",
      "packages/cli/dist/edge.js",
      "packages/cli/dist/backup-worker.js",
    ],
    platform: "node",
    transform: { target: "node20.19" },
    // Optional native add-ons of ws.
    external: ["bufferutil", "utf-8-validate"],
    plugins: [privateMembers(), requireHttp()],
    output: {
      dir: FOLDER,
      format: "esm",
      comments: false,
      // V8 keeps the source in memory, and one character beyond Latin-1 makes it store a whole file as UTF-16.
      minify: {
        compress: false,
        mangle: false,
        codegen: { removeWhitespace: false, asciiOnly: true },
      },
    },
  });
  const paths = output.flatMap((chunk) => chunk.moduleIds ?? []).map((id) => relative(ROOT, id));
  const inputs = Object.fromEntries(paths.map((path) => [path.replaceAll("\\", "/"), {}]));
  writeFileSync(join(FOLDER, "LICENSES.txt"), noticesOf({ inputs }));
  cpSync(ALERT_RULES, join(FOLDER, "alerts.yaml"));
}

// With any other value in the builder's environment, Vite would bundle the development build of React.
process.env.NODE_ENV = "production";
const site = join(FOLDER, "console");
await buildConsole(noticesOf);
if (changedMs(join(site, CONSOLE_PAGE)) < changedMs(join(CONSOLE_SITE, CONSOLE_PAGE))) {
  rmSync(site, { recursive: true, force: true });
  cpSync(CONSOLE_SITE, site, { recursive: true });
}

/**
 * Returns a plugin that loads `node:http` as CommonJS does. An import would evaluate all of the module's getters, and
 * on Node 24 one of them loads the whole implementation of `fetch`.
 */
function requireHttp() {
  const id = "\0required-http.cjs";
  return {
    name: "require-http",
    resolveId: { filter: { id: /^(node:)?http$/ }, handler: () => id },
    load: {
      filter: { id: /required-http/ },
      handler: () => 'module.exports = process.getBuiltinModule("node:http");',
    },
  };
}

/** Whether the bundle is newer than all its inputs. tsc updates a package's tsbuildinfo file when it rebuilds it. */
function isUpToDate() {
  const madeMs = changedMs(join(FOLDER, "main.js"));
  const packages = readdirSync(join(ROOT, "packages"));
  const sources = [
    ...packages.map((name) => join(ROOT, "packages", name, "tsconfig.tsbuildinfo")),
    join(ROOT, "node_modules", ".package-lock.json"),
    join(ROOT, "scripts", "bundle.mjs"),
    join(ROOT, "scripts", "private-members.mjs"),
    ALERT_RULES,
  ];
  return madeMs > 0 && sources.every((path) => changedMs(path) <= madeMs);
}

/** Returns a file's modification time, or 0 if it does not exist. */
function changedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
