/**
 * Bundles the simulator into one file for the worker threads. Without the bundle they would use the TypeScript loader,
 * whose output sets the `name` of every closure each time one is created. That takes a large share of a run's time.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** A temporary bundle of the worker script. */
export interface WorkerFile {
  readonly path: string;
  /** Deletes the bundle. Threads that have already loaded it are not affected. */
  remove(): Promise<void>;
}

/** Builds the bundle in a temporary directory. */
export async function makeWorkerFile(): Promise<WorkerFile> {
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-sim-"));
  const path = join(folder, "trial-worker.mjs");
  await build({
    entryPoints: [fileURLToPath(new URL("./trial-worker.ts", import.meta.url))],
    outfile: path,
    bundle: true,
    format: "esm",
    platform: "node",
    target: "node20",
    conditions: ["dev"],
    sourcemap: "inline",
    logLevel: "warning",
  });
  return { path, remove: () => rm(folder, { recursive: true, force: true }) };
}
