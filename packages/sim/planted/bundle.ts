/** Bundles the simulator or another test program into one file, with or without a planted bug. */
import { readFile } from "node:fs/promises";
import { basename, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import type { Patch } from "./bug.ts";
import { applyPatches, StalePatch } from "./patch.ts";

/** The texts of source files, by their paths relative to `packages/`. */
export type Sources = ReadonlyMap<string, string>;

const PACKAGES = fileURLToPath(new URL("../..", import.meta.url));
/** The CommonJS dependencies of the client and the server load Node's modules with `require`. */
const DEFINE_REQUIRE =
  'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);';

/** Writes the bundle to `outfile`. Throws `StalePatch` if a patch does not apply. */
export async function bundle(
  patches: readonly Patch[],
  outfile: string,
  entry: string,
): Promise<void> {
  await bundleSources(await patchedSources(patches), outfile, entry);
}

/** Returns the patched text of each file that the patches change. Throws `StalePatch` if one does not apply. */
export async function patchedSources(patches: readonly Patch[]): Promise<Sources> {
  const sources = new Map<string, string>();
  for (const patch of patches) {
    const source = sources.get(patch.file) ?? (await sourceOf(patch.file));
    sources.set(patch.file, applyPatches(source, [patch]));
  }
  return sources;
}

/** Writes a bundle in which `sources` replace their files. Throws `StalePatch` if the program does not import one. */
export async function bundleSources(
  sources: Sources,
  outfile: string,
  entry: string,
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
    plugins: [patching(sources, applied)],
  });
  for (const file of sources.keys()) {
    if (!applied.has(file)) throw new StalePatch(`${file} is not part of the simulator`);
  }
}

function patching(sources: Sources, applied: Set<string>): Plugin {
  return {
    name: "planted-bug",
    setup: ({ onLoad }) => {
      // Every match costs a round trip from esbuild's process to this one.
      const names = [...sources.keys()].map((file) => basename(file));
      if (names.length === 0) return;
      onLoad({ filter: new RegExp(`(${names.join("|")})$`) }, ({ path }) => {
        const file = relative(PACKAGES, path).split(sep).join("/");
        const contents = sources.get(file);
        if (contents === undefined) return undefined;
        applied.add(file);
        return { contents, loader: "ts" };
      });
    },
  };
}

/** Reads a source file, given its path relative to `packages/`. */
export function sourceOf(file: string): Promise<string> {
  return readFile(join(PACKAGES, file), "utf8");
}
