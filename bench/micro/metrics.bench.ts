/**
 * Microbenchmark of metrics: the cost of recording one call, and the duration and longest event-loop iteration of a
 * scrape of a node with 10,000 queues. It measures CPU time, which is least affected by other load on the host.
 *
 * Run: npm run build && npx tsx bench/micro/metrics.bench.ts
 */
import { parseArgs } from "node:util";
import { monotonic } from "@kqueuey/base";
import { CallAborter } from "../../packages/server/dist/broker/call-signal.js";
import { CallLog } from "../../packages/server/dist/observe/call-log.js";
import { NodeHistory } from "../../packages/server/dist/observe/findings/node-history.js";
import { createLogger } from "../../packages/server/dist/observe/log.js";
import { CallMetrics } from "../../packages/server/dist/observe/metrics/call-metrics.js";
import { Histogram } from "../../packages/server/dist/observe/metrics/histogram.js";
import { renderNodeMetrics } from "../../packages/server/dist/observe/metrics/node-metrics.js";
import { MemoryCluster } from "../../packages/server/dist/testing/memory-cluster.js";
import { median } from "../src/results.ts";

const { values: flags } = parseArgs({
  options: {
    queues: { type: "string", default: "10000" },
    rounds: { type: "string", default: "20" },
  },
});
const QUEUES = Number(flags.queues);
const ROUNDS = Number(flags.rounds);
/** Calls per round. */
const CALLS = 20_000;
const SCRAPES = 15;

const context = { principal: "bench", signal: new CallAborter() };
const DEFAULT_QUEUE_SETTINGS = { attributes: {}, extra: {}, tags: {} };
const monotonicMs = (): number => performance.now();
const logger = createLogger({ level: "info", format: "json", fields: {}, write: () => undefined });
const calls = new CallMetrics(monotonicMs, new CallLog({ logger, monotonicMs, all: false }));
const cluster = new MemoryCluster();

await measureCallOverhead();
await measureScrapes();

/** Measures the overhead of recording a call. The stub broker returns immediately, so only the recording differs. */
async function measureCallOverhead(): Promise<void> {
  const sent = { firstSequence: 1, count: 100, messageIds: () => [] };
  const bodies = { bytes: new Uint8Array(1), lengths: new Uint32Array(1) };
  const broker = Object.assign(Object.create(cluster.broker), { sendPacked: async () => sent });
  const measured = calls.measure(broker);
  const round = async (target: typeof measured): Promise<number> => {
    const beforeMs = cpuMs();
    for (let i = 0; i < CALLS; i++) await target.sendPacked(context, "w1", bodies);
    return ((cpuMs() - beforeMs) * 1_000) / CALLS;
  };
  const costs: number[] = [];
  for (let i = 0; i < ROUNDS; i++) costs.push((await round(measured)) - (await round(broker)));
  console.log(`recording one call, of any batch size: ${median(costs).toFixed(2)} µs`);
}

async function measureScrapes(): Promise<void> {
  const message = [{ body: new Uint8Array(10), attributes: [] }];
  for (let at = 0; at < QUEUES; at += 100) {
    const names = Array.from({ length: 100 }, (_, i) => `queue-${at + i}`);
    await Promise.all(
      names.map((name) => cluster.broker.createQueue(context, name, DEFAULT_QUEUE_SETTINGS)),
    );
    await Promise.all(names.map((name) => cluster.broker.send(context, name, message)));
  }
  for (const queuesMax of [500, QUEUES]) {
    const times: number[] = [];
    const longestIterations: number[] = [];
    let bytes = 0;
    for (let i = 0; i < SCRAPES; i++) {
      const scraped = await timeScrape(queuesMax);
      bytes = scraped.bytes;
      times.push(scraped.tookMs);
      longestIterations.push(scraped.longestMs);
    }
    console.log(
      `scrape with per-queue metrics for ${queuesMax} of ${QUEUES} queues: ${median(times).toFixed(1)} ms, ` +
        `longest iteration ${median(longestIterations).toFixed(1)} ms, ${Math.round(bytes / 1_024)} KiB`,
    );
  }
}

async function timeScrape(queuesMax: number) {
  let longestMs = 0;
  let lastMs = cpuMs();
  let isFinished = false;
  const onIteration = (): void => {
    const nowMs = cpuMs();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
    if (!isFinished) setImmediate(onIteration);
  };
  setImmediate(onIteration);
  const beganMs = cpuMs();
  const bytes = await renderNodeMetrics(
    {
      edges: undefined,
      engine: cluster.node.engine,
      history: new NodeHistory(cluster.node.engine, new Histogram(), 0),
      diagnoses: { conditions: [], memoryHolders: [], failingCalls: [], missingQueues: [] },
      calls,
      version: "bench",
      syncTimes: new Histogram(),
      commitTimes: new Histogram(),
      peers: [2, 3],
      monotonicMs: () => monotonic(cluster.time.nowMs),
      isPeerUp: () => true,
      conditions: () => [],
      unreadyReason: () => undefined,
      connections: () => 0,
      longestIterationMs: () => 0,
      memoryBudgetBytes: 0,
      freeBytes: () => Promise.resolve(undefined),
    },
    queuesMax,
  );
  const tookMs = cpuMs() - beganMs;
  isFinished = true;
  onIteration();
  return { bytes: bytes.length, tookMs, longestMs };
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
