/**
 * Workload W10: compares a Python HTTP handler behind `kqueuey work --post` with Celery. Both run the same function on
 * the same JSON jobs while one producer maintains a backlog. A job counts when the server has its acknowledgement.
 */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../../test/system/harness/until.ts";
import { textSource } from "../bodies.ts";
import type { Measurements } from "../load-protocol.ts";
import { usageOf } from "../resource-usage.ts";
import { kqueuey } from "../systems/kqueuey.ts";
import { celerySystems } from "../systems/single-server.ts";
import type { RunningSystem } from "../systems/system.ts";
import { withSystem } from "../trial.ts";
import type { Settings, Workload } from "../workload.ts";
import { startCeleryStack } from "./celery-stack.ts";
import { startKqueueyStack } from "./kqueuey-stack.ts";
import { PYTHON_SOURCES, type Stack } from "./stack.ts";

const BODY_BYTES = 128;
const BACKLOG = 10_000;
const BATCH = 1_000;
const POLL_MS = 50;
/** A Celery worker briefly holds a task that is in none of its Redis keys, and that task appears acknowledged. */
const UNCOUNTED_MAX = 100;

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
      const env = {
        BENCH_RUNS_FILE: runsFile,
        PYTHONPATH: PYTHON_SOURCES,
        PYTHONDONTWRITEBYTECODE: "1",
      };
      const stack = await (system === kqueuey
        ? startKqueueyStack(running, { log, env })
        : startCeleryStack(running, { log, env }, tuning.receivers));
      const runs = (): number => statSync(runsFile).size;
      try {
        await stack.send(["first"]);
        await until(() => runs() > 0, {
          what: () => `the first job to run:\n${readFileSync(log, "utf8")}`,
          timeoutMs: 60_000,
        });
        return await measure(running, stack, settings, runs);
      } finally {
        await stack.stop();
      }
    }),
};

async function measure(
  running: RunningSystem,
  stack: Stack,
  settings: Settings,
  runs: () => number,
): Promise<Measurements> {
  const texts = textSource(BODY_BYTES - JSON.stringify({ text: "" }).length);
  let sent = 0;
  const produceFor = async (seconds: number) => {
    const endMs = performance.now() + seconds * 1_000;
    while (performance.now() < endMs) {
      const missing = BACKLOG - (await stack.unacknowledged());
      for (let count = BATCH; count <= missing; count += BATCH) {
        await stack.send(Array.from({ length: BATCH }, texts));
        sent += BATCH;
      }
      await pause(POLL_MS);
    }
    return {
      acknowledged: sent - (await stack.unacknowledged()),
      atMs: performance.now(),
      serverCpu: usageOf(running.pids).cpuSeconds,
      workerCpu: usageOf(stack.workerPids).cpuSeconds,
    };
  };
  const before = await produceFor(settings.warmUpSeconds);
  const after = await produceFor(settings.seconds);
  if (after.acknowledged > runs() + UNCOUNTED_MAX) {
    throw new Error(`${after.acknowledged} jobs were acknowledged, but only ${runs()} ran`);
  }
  const jobs = after.acknowledged - before.acknowledged;
  return {
    perSecond: (jobs * 1_000) / (after.atMs - before.atMs),
    serverCpuPerMillion: ((after.serverCpu - before.serverCpu) / jobs) * 1e6,
    driverCpuPerMillion: ((after.workerCpu - before.workerCpu) / jobs) * 1e6,
  };
}
