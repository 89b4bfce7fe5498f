/**
 * Workload W12: measures what batches gain for a Python handler that inserts each job into PostgreSQL. One trial runs
 * single jobs and then batches, with the same cluster, database, handler and concurrency.
 */
import { join } from "node:path";
import { HAS_POSTGRES, Postgres } from "../../../test/system/harness/postgres.ts";
import { kqueuey } from "../systems/kqueuey.ts";
import type { RunningSystem } from "../systems/system.ts";
import { withSystem } from "../trial.ts";
import type { Settings, Workload } from "../workload.ts";
import { startKqueueyStack } from "./kqueuey-stack.ts";
import { BODY_BYTES, measureStack } from "./measure-stack.ts";
import { PYTHON_ENV } from "./stack.ts";

/** The default of `kqueuey work`. The handler has as many database connections. */
const CONCURRENCY = "10";

/** The definition of W12. */
export const PYTHON_BATCHES: Workload = {
  name: "python-batches",
  alias: "W12",
  title: `jobs that a Python handler inserts into PostgreSQL, ${BODY_BYTES} B`,
  bodyBytes: BODY_BYTES,
  metrics: [
    { name: "perSecond", label: "jobs/s in batches of 100", moreIsBetter: true },
    { name: "singlePerSecond", label: "single jobs/s", moreIsBetter: true },
    { name: "batchGain", label: "batches relative to single jobs", moreIsBetter: true },
  ],
  appliesTo: (system) => system === kqueuey && HAS_POSTGRES,
  loadSeconds: ({ warmUpSeconds, seconds }) => 2 * (warmUpSeconds + seconds),
  run: (system, _, settings) =>
    withSystem(system, async (running) => {
      const postgres = await Postgres.create();
      try {
        const trial = { running, postgres, settings };
        const singlePerSecond = await measureRate(trial, "single", []);
        const perSecond = await measureRate(trial, "batches", ["--batch", "100"]);
        return { perSecond, singlePerSecond, batchGain: perSecond / singlePerSecond };
      } finally {
        await postgres.stop();
      }
    }),
};

interface Trial {
  readonly running: RunningSystem;
  readonly postgres: Postgres;
  readonly settings: Settings;
}

async function measureRate(trial: Trial, queue: string, flags: readonly string[]): Promise<number> {
  const { running, postgres, settings } = trial;
  const connection = await postgres.connect();
  await connection.query(
    "DROP TABLE IF EXISTS jobs; CREATE TABLE jobs (id bigserial PRIMARY KEY, text text)",
  );
  const countRuns = async (): Promise<number> =>
    Number((await connection.query<{ count: string }>("SELECT count(*) FROM jobs")).rows[0]?.count);
  const log = join(running.folder, `${queue}.log`);
  const stack = await startKqueueyStack(
    running,
    { log, env: { ...PYTHON_ENV, BENCH_CONNECTIONS: CONCURRENCY } },
    { queue, handler: ["inserts", postgres.url], flags: ["--concurrency", CONCURRENCY, ...flags] },
  );
  try {
    return (await measureStack(running, stack, settings, { log, countRuns })).perSecond;
  } finally {
    await Promise.all([stack.stop(), connection.end()]);
  }
}
