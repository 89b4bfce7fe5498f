/** Runs cost cases, each in a fresh process of the pinned Node. */
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Patch } from "../../sim/planted/bug.ts";
import { bundleCases } from "./bundle.ts";
import type { Measurement, Run } from "./measurement.ts";

/** Which cases to run, and how. */
export interface RunOptions {
  readonly cases: readonly string[];
  readonly seed: number;
  /** The number of processes that run at a time. */
  readonly workers: number;
  /** Changes to the compiled product, which exist only in this run. */
  readonly patches?: readonly Patch[];
}

const ROOT = join(import.meta.dirname, "..", "..", "..");
const OUTPUT_BYTES_MAX = 16 * 1_048_576;

const execute = promisify(execFile);

/** Measures the cases. Rejects if a case fails, for example because a job was not handled. */
export async function runCases({ cases, seed, workers, patches }: RunOptions): Promise<Run> {
  const node = await pinnedNode();
  const folder = await mkdtemp(join(tmpdir(), "kqueuey-cost-"));
  const program = join(folder, "case-process.mjs");
  const measurements = new Map<string, Measurement>();
  const waiting = [...cases];
  const work = async (): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      // The environment is empty, so that variables such as NODE_OPTIONS cannot change the counts.
      const options = { cwd: ROOT, env: {}, maxBuffer: OUTPUT_BYTES_MAX };
      const { stdout } = await execute(node, [program, name, String(seed)], options);
      measurements.set(name, JSON.parse(stdout));
    }
  };
  try {
    await bundleCases(program, patches);
    await Promise.all(Array.from({ length: workers }, work));
  } finally {
    waiting.length = 0;
    await rm(folder, { recursive: true, force: true });
  }
  return Object.fromEntries(
    [...measurements].sort(([a], [b]) => cases.indexOf(a) - cases.indexOf(b)),
  );
}

/**
 * Returns the path of the Node in `.nvmrc`, and installs it as `.ci/run` does if this process runs on another version.
 * Another version may count differently, because built-in functions such as `sort` decide how often they call back.
 */
async function pinnedNode(): Promise<string> {
  const version = (await readFile(join(ROOT, ".nvmrc"), "utf8")).trim();
  if (process.versions.node === version) return process.execPath;
  const installer = ["--conditions=dev", "--import", "tsx", "test/system/tools/pinned-node.ts"];
  try {
    const { stdout } = await execute(process.execPath, installer, { cwd: ROOT });
    return join(stdout.trim(), "node");
  } catch (cause) {
    const problem = `the costs are counted on Node ${version}, which could not be installed`;
    throw new Error(`${problem}. Run this command on that version.`, { cause });
  }
}
