/** Runs the bundled simulator in a thread, which is three times faster than loading it module by module. */
import { afterAll, beforeAll } from "vitest";
import { ENGINE_SIMULATOR } from "../src/campaign/engine-simulator.ts";
import type { Outcome } from "../src/campaign/job.ts";
import { Pool } from "../src/campaign/pool.ts";
import { makeWorkerFile, type WorkerFile } from "../src/campaign/worker-file.ts";
import type { Plan } from "../src/plan.ts";

const RUN_LIMIT_MS = 110_000;

/** Keeps a thread for the tests of one file, and returns the function that runs a plan in it. */
export function useSimulatorThread(): (plan: Plan, twice?: boolean) => Promise<Outcome> {
  let file: WorkerFile;
  let pool: Pool;
  beforeAll(async () => {
    file = await makeWorkerFile(ENGINE_SIMULATOR.worker);
    pool = new Pool({ threads: 1, jobLimitMs: RUN_LIMIT_MS, workerPath: file.path });
  });
  afterAll(async () => {
    await pool.close();
    await file.remove();
  });
  return (plan, twice = false) => pool.run({ plan, twice, trace: false });
}
