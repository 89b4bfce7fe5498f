/**
 * Bundles the simulator into one file for the worker threads. Without the bundle they would use the TypeScript loader,
 * whose output sets the `name` of every closure each time one is created. That takes a large share of a run's time.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** A temporary bundle of the worker script. */
export interface WorkerFile {
  readonly path: string;
  /** Deletes the bundle. Threads that have already loaded it are not affected. */
  remove(): Promise<void>;
}

/** Bundles the module `entry` in a temporary directory. */
export async function makeWorkerFile(entry: URL): Promise<WorkerFile> {
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-sim-"));
  const path = join(folder, "trial-worker.mjs");
  const { build } = await import("esbuild");
  await build({
    entryPoints: [fileURLToPath(entry)],
    outfile: path,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["dev"],
    // The workers import this module with the rest of the campaign, but never call it.
    external: ["esbuild"],
    // CommonJS dependencies, such as `ws`, load the modules of Node.js with `require`.
    banner: {
      js: `const require = (await import("node:module")).createRequire(import.meta.url);`,
    },
    sourcemap: "inline",
    logLevel: "warning",
  });
  return { path, remove: () => rm(folder, { recursive: true, force: true }) };
}
