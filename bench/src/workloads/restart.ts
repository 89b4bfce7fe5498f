/**
 * Measures the workload `restart`, which compares an empty cluster with one that has a backlog. Two queues of one
 * cluster would share a WAL, so the empty queue would pay for reading the backlog.
 */
import { setTimeout as pause } from "node:timers/promises";
import { call, listAt } from "../../../test/system/harness/rpc.ts";
import { type Measurements, QUEUE } from "../load-protocol.ts";
import { largestReadMiB, memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import { eventually } from "../systems/system.ts";

const BACKLOG_MESSAGES = 10_000_000;
/** The time between the last confirmed send and the crash, in which the slower follower can catch up. */
const CRASH_DELAY_MS = 3_000;

/** Restarts both clusters in turns. */
export async function measureRestart(run: Run): Promise<void> {
  const messages = run.scaled(BACKLOG_MESSAGES);
  const caseTitle = `${messages.toLocaleString("en-US")} messages`;
  const series: Series[] = [];
  for (const system of run.systems) {
    const [empty, full] = [await run.start(system), await run.start(system)];
    await full.fill({ kind: "fill", messages });
    full.stopLoadProcess();
    await pause(CRASH_DELAY_MS);
    await Promise.all([crash(empty), crash(full)]);
    series.push(
      { system, caseTitle: "No backlog", sample: () => restart(empty) },
      { system, caseTitle, sample: () => restart(full) },
    );
  }
  await sampleInTurns(run, series);
}

/**
 * Starts the nodes, and kills them again directly after the first delivery. They therefore take no CPU time from the
 * other cluster, and have little time for a checkpoint that would shorten their next restart.
 */
async function restart(subject: Subject): Promise<Measurements> {
  const [url = ""] = subject.running.target.addresses;
  const startedMs = performance.now();
  subject.cluster.startAll();
  // A node can be ready before the queue's group has replayed its log.
  await eventually(`a delivery from queue ${QUEUE}`, async () => {
    await call(url, "QueueService/Send", { queue: QUEUE, messages: [{ text: "restarted" }] });
    return listAt(await call(url, "QueueService/Receive", { queue: QUEUE }), "messages")[0];
  });
  const restartMs = performance.now() - startedMs;
  const { pids } = subject.running;
  const values = { restartMs, readMiB: largestReadMiB(pids), ...memoryOf(pids) };
  await crash(subject);
  return values;
}

async function crash({ cluster }: Subject): Promise<void> {
  await Promise.all(cluster.nodes.map(({ id }) => cluster.kill(id)));
}
