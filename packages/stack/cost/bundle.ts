/**
 * Bundles the program that measures a case, because loading each module from its own file would take longer than most
 * cases do.
 *
 * The product comes from `dist`, and the simulator from `src`. The simulator also uses `base` and `contract`, for
 * example for its event queue and to decode frames for the trace. It gets its own copies of them from `src`, so that
 * those calls are not counted, and so that the range assertions that it installs do not reach the product.
 */
import { readFile } from "node:fs/promises";
import { join, relative, sep } from "node:path";
import { build, type Plugin } from "esbuild";
import type { Patch } from "../../sim/planted/bug.ts";
import { applyPatches } from "../../sim/planted/patch.ts";

const PACKAGES = join(import.meta.dirname, "..", "..");
const SIMULATOR_FILE = /^(sim|stack)\/|^(base|contract)\/src\//;
/** The CommonJS dependencies of the client and the server load Node's modules with `require`. */
const DEFINE_REQUIRE =
  'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);';

/** Writes the bundle to `outfile`. Each patch changes a different compiled file. Throws if one does not apply. */
export async function bundleCases(outfile: string, patches: readonly Patch[] = []): Promise<void> {
  await build({
    absWorkingDir: join(PACKAGES, ".."),
    entryPoints: [join(import.meta.dirname, "case-process.ts")],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    banner: { js: DEFINE_REQUIRE },
    logLevel: "silent",
    plugins: [separateSimulator, ...patches.map(patching)],
  });
}

const separateSimulator: Plugin = {
  name: "separate-simulator",
  setup: ({ onResolve }) => {
    onResolve({ filter: /^@kqueuey\/(base|contract|sim)$/ }, ({ path, importer }) => {
      if (!SIMULATOR_FILE.test(relative(PACKAGES, importer).split(sep).join("/"))) return undefined;
      return { path: join(PACKAGES, path.replace("@kqueuey/", ""), "src", "index.ts") };
    });
    // The simulator imports some internal files of the client by their paths.
    onResolve({ filter: /\.\.\/client\/src\// }, ({ path, resolveDir }) => ({
      path: join(resolveDir, path.replace("/src/", "/dist/").replace(/\.ts$/, ".js")),
    }));
  },
};

function patching(patch: Patch): Plugin {
  return {
    name: "planted-regression",
    setup: ({ onLoad }) => {
      const filter = new RegExp(`${patch.file.replaceAll("/", ".")}$`);
      onLoad({ filter }, async ({ path }) => ({
        contents: applyPatches(await readFile(path, "utf8"), [patch]),
      }));
    },
  };
}
