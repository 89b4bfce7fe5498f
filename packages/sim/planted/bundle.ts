/** Bundles the simulator or another test program into one file, with or without a planted bug. */
import { readFile } from "node:fs/promises";
import { basename, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import type { Patch } from "./bug.ts";
import { applyPatches, StalePatch } from "./patch.ts";

const HERE = fileURLToPath(new URL(".", import.meta.url));
const PACKAGES = join(HERE, "..", "..");
/** The CommonJS dependencies of the client and the server load Node's modules with `require`. */
const DEFINE_REQUIRE =
  'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);';

/** Writes the bundle to `outfile`. Throws `StalePatch` if a patch does not apply. */
export async function bundle(
  patches: readonly Patch[],
  outfile: string,
  entry: string = join(HERE, "trial-worker.ts"),
): Promise<void> {
  const applied = new Set<string>();
  await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["dev"],
    banner: { js: DEFINE_REQUIRE },
    logLevel: "silent",
    plugins: [patching(patches, applied)],
  }).catch((error: unknown) => {
    throw staleIn(error) ?? error;
  });
  for (const { file } of patches) {
    if (!applied.has(file)) throw new StalePatch(`${file} is not part of the simulator`);
  }
}

function patching(patches: readonly Patch[], applied: Set<string>): Plugin {
  return {
    name: "planted-bug",
    setup: ({ onLoad }) => {
      // Every match costs a round trip from esbuild's process to this one.
      const names = patches.map(({ file }) => basename(file));
      if (names.length === 0) return;
      onLoad({ filter: new RegExp(`(${names.join("|")})$`) }, async ({ path }) => {
        const file = relative(PACKAGES, path).split(sep).join("/");
        const own = patches.filter((patch) => patch.file === file);
        if (own.length === 0) return undefined;
        applied.add(file);
        const source = await readFile(path, "utf8");
        return { contents: applyPatches(source, own), loader: "ts" };
      });
    },
  };
}

/** Extracts the plugin's `StalePatch` from the bundler's aggregate error. */
function staleIn(error: unknown): StalePatch | undefined {
  if (typeof error !== "object" || error === null || !("errors" in error)) return undefined;
  const { errors } = error;
  if (!Array.isArray(errors)) return undefined;
  for (const each of errors as readonly { readonly detail?: unknown }[]) {
    if (each.detail instanceof StalePatch) return each.detail;
  }
  return undefined;
}

/** Reads a source file, given its path relative to `packages/`. */
export function sourceOf(file: string): Promise<string> {
  return readFile(join(PACKAGES, file), "utf8");
}
