/** Measures how fast a stack acknowledges jobs while one producer maintains a backlog. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../../test/system/harness/until.ts";
import { textSource } from "../bodies.ts";
import { usageOf } from "../resource-usage.ts";
import type { RunningSystem } from "../systems/system.ts";
import type { Settings } from "../workload.ts";
import type { Stack } from "./stack.ts";

/** The size of a job. */
export const BODY_BYTES = 128;
const BACKLOG = 10_000;
const BATCH = 1_000;
const POLL_MS = 50;
/** A Celery worker briefly holds a task that is in none of its Redis keys, and that task appears acknowledged. */
const UNCOUNTED_MAX = 100;

/** Waits for a first job, warms up and measures. It fails if more jobs were acknowledged than `countRuns` reports. */
export async function measureStack(
  running: RunningSystem,
  stack: Stack,
  settings: Settings,
  { log, countRuns }: { readonly log: string; readonly countRuns: () => Promise<number> },
): Promise<Record<"perSecond" | "serverCpuPerMillion" | "driverCpuPerMillion", number>> {
  await stack.send(["first"]);
  await until(async () => (await countRuns()) > 0, {
    what: () => `the first job to run:\n${readFileSync(log, "utf8")}`,
    timeoutMs: 60_000,
  });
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
  const runs = await countRuns();
  if (after.acknowledged > runs + UNCOUNTED_MAX) {
    throw new Error(`${after.acknowledged} jobs were acknowledged, but only ${runs} ran`);
  }
  const jobs = after.acknowledged - before.acknowledged;
  return {
    perSecond: (jobs * 1_000) / (after.atMs - before.atMs),
    serverCpuPerMillion: ((after.serverCpu - before.serverCpu) / jobs) * 1e6,
    driverCpuPerMillion: ((after.workerCpu - before.workerCpu) / jobs) * 1e6,
  };
}
