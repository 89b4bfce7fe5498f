/**
 * Compiles the load process to plain JavaScript. The TypeScript loader sets the name of every closure when it is
 * created, which happens for every message. That takes a tenth of a driver's CPU time, which a real application would
 * not spend.
 */
import { hash } from "node:crypto";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type BuildOptions, build, type Plugin } from "esbuild";

const SOURCE = fileURLToPath(new URL("./load.ts", import.meta.url));
const PAIRED_SOURCE = fileURLToPath(new URL("./paired/load.ts", import.meta.url));
/** The output is inside `bench/`, so that its package imports resolve. */
const OUTPUT = fileURLToPath(new URL("../dist/load.mjs", import.meta.url));

let compiled: Promise<string> | undefined;

/** Returns the path of the compiled load process. Only the first call compiles it. */
export function compileLoad(): Promise<string> {
  compiled ??= compile({ entryPoints: [SOURCE] }, OUTPUT);
  return compiled;
}

/** Compiles the load process of paired samples with the client library of a built checkout, and returns its path. */
export function compilePairedLoad(checkout: string): Promise<string> {
  const path = pathToFileURL(join(checkout, "packages/client/dist/index.js")).href;
  const client: Plugin = {
    name: "client-of-checkout",
    setup: (bundler) =>
      bundler.onResolve({ filter: /^@kqueuey\/client$/ }, () => ({ path, external: true })),
  };
  const outfile = join(OUTPUT, `../paired-load-${hash("sha256", checkout).slice(0, 8)}.mjs`);
  return compile({ entryPoints: [PAIRED_SOURCE], plugins: [client] }, outfile);
}

/** Bundles `source` and returns `outfile`, which must be in a folder where its package imports resolve. */
export async function compile(
  source: Pick<BuildOptions, "entryPoints" | "plugins">,
  outfile: string,
): Promise<string> {
  await build({
    ...source,
    outfile,
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
    target: "node20",
  });
  return outfile;
}
