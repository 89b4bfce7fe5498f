/**
 * The module hooks that compile TypeScript for the in-process tests. `typescript-loader.mjs` registers them.
 *
 * These tests do not use tsx, because on a fresh clone tsx takes about twice as long to load the sources while it fills
 * its cache. These hooks keep nothing on disk.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { transform } from "esbuild";

const RELATIVE_SOURCE = /^\.\.?\/.*\.tsx?$/;
/** Matches the URL of a TypeScript file, and captures its extension. */
const SOURCE_URL = /^file:[^?]*\.(tsx?)(\?|$)/;

/** The compiled code by path. Vitest imports the setup files again for each test file, with a new query in the URL. */
const compiled = new Map();

/** Resolves a relative import without searching the disk, because such an import names its file exactly. */
export function resolve(specifier, context, nextResolve) {
  if (!RELATIVE_SOURCE.test(specifier)) return nextResolve(specifier, context);
  return { url: new URL(specifier, context.parentURL).href, shortCircuit: true };
}

/** Compiles a TypeScript file for the running version of Node, and leaves all other files to Node. */
export async function load(url, context, nextLoad) {
  const extension = SOURCE_URL.exec(url)?.[1];
  if (extension === undefined) return nextLoad(url, context);
  const path = fileURLToPath(url);
  if (!compiled.has(path)) compiled.set(path, await compile(path, extension));
  return { format: "module", source: compiled.get(path), shortCircuit: true };
}

async function compile(path, extension) {
  const { code } = await transform(readFileSync(path, "utf8"), {
    loader: extension,
    sourcefile: path,
    target: `node${process.versions.node}`,
    jsx: "automatic",
    sourcemap: "inline",
    sourcesContent: false,
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  return code;
}
