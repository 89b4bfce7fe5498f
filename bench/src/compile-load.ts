/**
 * Compiles the load process to plain JavaScript. The TypeScript loader sets the name of every closure when it is
 * created, which happens for every message. That takes a tenth of a driver's CPU time, which a real application would
 * not spend.
 */
import { fileURLToPath } from "node:url";
import { type BuildOptions, build } from "esbuild";

const SOURCE = fileURLToPath(new URL("./load.ts", import.meta.url));
/** The output is inside `bench/`, so that its package imports resolve. */
const OUTPUT = fileURLToPath(new URL("../dist/load.mjs", import.meta.url));

let compiled: Promise<string> | undefined;

/** Returns the path of the compiled load process. Only the first call compiles it. */
export function compileLoad(): Promise<string> {
  compiled ??= compile({ entryPoints: [SOURCE] }, OUTPUT);
  return compiled;
}

/** Bundles `source` and returns `outfile`, which must be in a folder where its package imports resolve. */
export async function compile(
  source: Pick<BuildOptions, "entryPoints" | "stdin">,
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
