/**
 * Workload W10: compares a Python HTTP handler behind `kqueuey work --post` with Celery. Both run the same function on
 * the same JSON jobs while one producer maintains a backlog. A job counts when the server has its acknowledgement.
 */
import { writeFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { kqueuey } from "../systems/kqueuey.ts";
import { celerySystems } from "../systems/single-server.ts";
import { withSystem } from "../trial.ts";
import type { Workload } from "../workload.ts";
import { startCeleryStack } from "./celery-stack.ts";
import { startKqueueyStack } from "./kqueuey-stack.ts";
import { BODY_BYTES, measureStack } from "./measure-stack.ts";
import { PYTHON_ENV } from "./stack.ts";

/** The concurrency is the same as in the workload `jobs`. */
const WORKER = { queue: "bench", handler: ["handler"], flags: ["--concurrency", "50"] } as const;

/** The definition of W10. */
export const PYTHON_JOBS: Workload = {
  name: "python-jobs",
  alias: "W10",
  title: `jobs with a Python handler, ${BODY_BYTES} B`,
  bodyBytes: BODY_BYTES,
  metrics: [{ name: "perSecond", label: "jobs/s", moreIsBetter: true }],
  appliesTo: (system) => system === kqueuey || celerySystems.includes(system),
  loadSeconds: ({ warmUpSeconds, seconds }) => warmUpSeconds + seconds,
  run: (system, tuning, settings) =>
    withSystem(system, async (running) => {
      const log = join(running.folder, "python.log");
      const runsFile = join(running.folder, "runs");
      writeFileSync(runsFile, "");
      const env = { ...PYTHON_ENV, BENCH_RUNS_FILE: runsFile };
      const stack = await (system === kqueuey
        ? startKqueueyStack(running, { log, env }, WORKER)
        : startCeleryStack(running, { log, env }, tuning.receivers));
      const countRuns = async (): Promise<number> => (await stat(runsFile)).size;
      try {
        return await measureStack(running, stack, settings, { log, countRuns });
      } finally {
        await stack.stop();
      }
    }),
};
