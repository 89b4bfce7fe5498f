/**
 * Compiles the load process to plain JavaScript. The TypeScript loader sets the name of every closure when it is
 * created, which happens for every message. That takes a tenth of a driver's CPU time, which a real application would
 * not spend.
 */
import { hash } from "node:crypto";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build, type Plugin } from "esbuild";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** Each program is compiled once, so that no load process reads it while it is being written again. */
const programs = new Map<string, Promise<string>>();

/** Compiles the load process with the client library of a built checkout, and returns its path. */
export function compileLoad(checkout: string = ROOT): Promise<string> {
  const program = programs.get(checkout) ?? compile(checkout);
  programs.set(checkout, program);
  return program;
}

async function compile(checkout: string): Promise<string> {
  const path = pathToFileURL(join(checkout, "packages/client/dist/index.js")).href;
  const client: Plugin = {
    name: "client-of-checkout",
    setup: (bundler) =>
      bundler.onResolve({ filter: /^@kqueuey\/client$/ }, () => ({ path, external: true })),
  };
  // The output is inside `bench/`, so that its package imports resolve.
  const outdir = join(ROOT, `bench/dist/load-${hash("sha256", checkout).slice(0, 8)}`);
  await build({
    entryPoints: [join(ROOT, "bench/src/load.ts")],
    plugins: [client],
    outdir,
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
    target: "node20",
  });
  return join(outdir, "load.js");
}
