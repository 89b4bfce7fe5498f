/**
 * Measures the workload `many-workers`. Each sample connects idle workers to a new cluster with default limits, and
 * kills a leader. A worker that has never had a job keeps one poll open, so the waiting polls count the workers.
 */
import { setTimeout as pause } from "node:timers/promises";
import { watchElections } from "../../../test/system/harness/log-events.ts";
import type { Measurements } from "../load-protocol.ts";
import { NodeMonitor } from "../node-monitor.ts";
import { formatValue, printProgress } from "../report.ts";
import { memoryOf } from "../resource-usage.ts";
import { median } from "../results.ts";
import type { Run } from "../run.ts";
import { sampleInTurns } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import type { System } from "../systems/system.ts";
import { DEFAULT_FLEET } from "./open-fleet.ts";

const LOAD_PROCESSES = 4;
const WORKERS_PER_PROCESS = 2_500;
/** Some workers are always between two polls, so this share counts as all of them. */
const COMPLETE_SHARE = 0.99;
const READINGS = { count: 50, intervalMs: 100 };

/** Measures every system. */
export async function measureManyWorkers(run: Run): Promise<void> {
  const caseTitle = `${formatValue(LOAD_PROCESSES * run.scaled(WORKERS_PER_PROCESS))} workers`;
  await sampleInTurns(
    run,
    run.systems.map((system) => ({ system, caseTitle, sample: (ms) => sample(run, system, ms) })),
  );
}

async function sample(run: Run, system: System, limitMs: number): Promise<Measurements> {
  const monitors = new Map<number, NodeMonitor>();
  const total = (figureOf: (monitor: NodeMonitor) => number): number =>
    [...monitors.values()].reduce((sum, monitor) => sum + figureOf(monitor), 0);
  const countPolls = (): number => total(({ polls }) => polls);
  try {
    const subject = await run.start(system);
    const { cluster, running } = subject;
    for (const { id, clientUrl } of cluster.nodes) monitors.set(id, new NodeMonitor(clientUrl));
    printProgress("starting the workers");
    const workers = await startWorkers(subject, run.scaled(WORKERS_PER_PROCESS));
    const before = await waitForPolls(countPolls, workers, limitMs);
    const { residentMiB } = memoryOf(running.pids);
    // Polls wait at the leaders of their queues, so this node leads the queues of the most workers.
    const [victim, monitor] = [...monitors].reduce((a, b) => (b[1].polls > a[1].polls ? b : a));
    printProgress(`${before.polls} of ${workers} workers poll; killing node ${victim}`);
    const countElections = watchElections(cluster);
    monitor.stop();
    const [after] = await Promise.all([
      waitForPolls(countPolls, before.polls, limitMs),
      cluster.kill(victim),
    ]);
    return {
      pollsBefore: before.polls,
      pollsAfter: after.polls,
      ...(after.seconds !== undefined && { recoverySeconds: after.seconds }),
      elections: countElections().won,
      healthChecks: total(({ health }) => health.checks),
      failedHealthChecks: total(({ health }) => health.failures),
      residentBeforeMiB: residentMiB,
      ...memoryOf(running.pids),
    };
  } finally {
    for (const monitor of monitors.values()) monitor.stop();
    await run.stopAll();
  }
}

/** Starts the load processes one after another with `workers` workers each, and returns the total. */
async function startWorkers(subject: Subject, workers: number): Promise<number> {
  const spec = { ...DEFAULT_FLEET, queues: 50, producers: 0, workers };
  await subject.apply({ kind: "fleet", step: "create-queues", spec }, 0);
  for (let index = 0; index < LOAD_PROCESSES; index++)
    await subject.addLoadProcess().apply({ kind: "fleet", step: "open", spec }, 0);
  return LOAD_PROCESSES * workers;
}

/** Returns the time until the expected polls wait, if they do within the limit, and their median number after that. */
async function waitForPolls(
  countPolls: () => number,
  expected: number,
  limitMs: number,
): Promise<{ readonly seconds: number | undefined; readonly polls: number }> {
  const startedMs = performance.now();
  const isComplete = (): boolean => countPolls() >= COMPLETE_SHARE * expected;
  while (!isComplete() && performance.now() < startedMs + limitMs) await pause(READINGS.intervalMs);
  const seconds = isComplete() ? (performance.now() - startedMs) / 1_000 : undefined;
  const readings: number[] = [];
  while (readings.length < READINGS.count) {
    await pause(READINGS.intervalMs);
    readings.push(countPolls());
  }
  return { seconds, polls: median(readings) };
}
