/**
 * The mode `--partitions` of the scaling benchmark: the throughput of one queue under the CPU quota, the longest pause
 * while its partitions change, and the latency of an idle queue.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient } from "@kqueuey/client";
import { bodySource } from "../bodies.ts";
import { formatValue } from "../report.ts";
import { median } from "../results.ts";
import {
  type MeasureOptions,
  measureQuota,
  type QuotaResult,
  type Subject,
  withSubject,
} from "./measure.ts";
import { LOAD, PARTITIONS, type Schedule } from "./method.ts";
import { table } from "./report.ts";

/** The throughput with one partition and with one per node, or the reason why it was not measured. */
type Throughput = { readonly one: QuotaResult; readonly many: QuotaResult } | string;

/** The longest time without a confirmed send or without a delivery, in milliseconds. */
interface Pauses {
  readonly steadyMs: number;
  readonly changingMs: number;
}

/** The median time from the start of a send to the delivery, in milliseconds. */
interface Latencies {
  readonly oneMs: number;
  readonly manyMs: number;
}

const TARGETS = { throughputRatioMin: 3, pauseMsMax: 100, latencyRatioMax: 2 } as const;

/** Runs the three measurements and returns the report. */
export async function benchmarkPartitions(options: MeasureOptions): Promise<string> {
  console.log(`${Math.round(process.uptime())} s: measuring ${PARTITIONS.small.name}`);
  const small = await withSubject(PARTITIONS.small, options, async ({ cluster, schedule }) => {
    await using client = createClient({ endpoints: cluster.endpoints });
    const standard = await measurePauses(client, "changing", schedule);
    const fifo = await measurePauses(client, "changing.fifo", schedule);
    return { standard, fifo, latencies: await measureLatencies(client, schedule) };
  });
  console.log(`${Math.round(process.uptime())} s: measuring ${PARTITIONS.large.name}`);
  const throughput = await withSubject(PARTITIONS.large, options, measureThroughput);
  const { oneMs, manyMs } = small.latencies;
  const rows = [
    ...throughputRows(throughput),
    ...pauseRows("standard queue", small.standard),
    ...pauseRows("FIFO queue", small.fifo),
    ["Idle latency with 1 partition, ms", formatValue(oneMs)],
    [`Idle latency with ${PARTITIONS.idlePartitions} partitions, ms`, formatValue(manyMs)],
    atMost("Idle latency, ratio", manyMs / oneMs, TARGETS.latencyRatioMax),
  ];
  const cells = rows.map(([label = "", value = "", target = "", result = ""]) => [
    label,
    value,
    target,
    result,
  ]);
  return table(["Measurement", "Value", "Target", "Result"], cells);
}

async function measureThroughput(subject: Subject): Promise<Throughput> {
  const { nodes } = PARTITIONS.large;
  // This load warms up every node, which would take much longer under the quota.
  await subject.command({ kind: "runOneQueue", partitions: nodes });
  await pause(subject.schedule.warmUpMs);
  const quotas = subject.limitCpu();
  if (typeof quotas === "string") return quotas;
  const many = await measureQuota(subject, quotas, true);
  await subject.command({ kind: "runOneQueue", partitions: 1 });
  return { many, one: await measureQuota(subject, quotas, false) };
}

/** Records the longest time between two events. */
class GapMeter {
  #lastMs = performance.now();
  #longestMs = 0;

  record(): void {
    const nowMs = performance.now();
    this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  /** Returns the longest gap since the last call, including one that has not ended. */
  take(): number {
    const longestMs = Math.max(this.#longestMs, performance.now() - this.#lastMs);
    this.#longestMs = 0;
    return longestMs;
  }
}

async function measurePauses(
  client: ClusterClient,
  name: string,
  schedule: Schedule,
): Promise<Pauses> {
  const isFifo = name.endsWith(".fifo");
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
  await client.createQueue(name, { attributes: isFifo ? { fifo } : {} });
  const queue = client.queue(name);
  const [sends, deliveries] = [new GapMeter(), new GapMeter()];
  const worker = queue.work(() => deliveries.record(), { concurrency: PARTITIONS.senders });
  const bodies = bodySource(LOAD.bodyBytes);
  const stop = new AbortController();
  const senders = Array.from({ length: PARTITIONS.senders }, async (_, sender) => {
    for (let number = 0; !stop.signal.aborted; number++) {
      const body = bodies();
      await queue.send(isFifo ? { body, groupId: `g${sender}`, key: String(number) } : { body });
      sends.record();
      await pause(PARTITIONS.sendGapMs);
    }
  });
  const longestAfter = async (ms: number): Promise<number> => {
    await pause(ms);
    return Math.max(sends.take(), deliveries.take());
  };
  await longestAfter(schedule.steadyMs);
  const steadyMs = await longestAfter(schedule.steadyMs);
  let changingMs = 0;
  for (const partitions of PARTITIONS.changes) {
    await client.setQueueAttributes(name, { partitions });
    changingMs = Math.max(changingMs, await longestAfter(schedule.steadyMs));
  }
  stop.abort();
  await Promise.all(senders);
  await worker.stop();
  return { steadyMs, changingMs };
}

/** The two queues take turns, so that a disturbance of the machine affects both. */
async function measureLatencies(client: ClusterClient, schedule: Schedule): Promise<Latencies> {
  await client.createQueue("idle-one");
  await client.createQueue("idle-many", { attributes: { partitions: PARTITIONS.idlePartitions } });
  const body = bodySource(LOAD.bodyBytes)();
  const timeOne = async (name: string): Promise<number> => {
    const queue = client.queue(name);
    const receiving = queue.receive({ waitMs: 20_000 });
    await pause(PARTITIONS.idleGapMs);
    const startedMs = performance.now();
    const sending = queue.send({ body });
    const messages = await receiving;
    const tookMs = performance.now() - startedMs;
    await Promise.all([sending, queue.tombstone(messages)]);
    return tookMs;
  };
  const one: number[] = [];
  const many: number[] = [];
  for (let turn = 0; turn < schedule.idleMessages; turn++) {
    one.push(await timeOne("idle-one"));
    many.push(await timeOne("idle-many"));
  }
  return { oneMs: median(one), manyMs: median(many) };
}

function throughputRows(throughput: Throughput): readonly (readonly string[])[] {
  const label = "Throughput under the quota, ratio";
  const target = `at least ${TARGETS.throughputRatioMin}`;
  if (typeof throughput === "string")
    return [[label, "", target, `skipped, because no cgroup is usable: ${throughput}`]];
  const { one, many } = throughput;
  const ratio = many.perSecond / one.perSecond;
  const problems = [...new Set([...one.problems, ...many.problems])];
  const verdict = ratio >= TARGETS.throughputRatioMin ? "met" : "missed";
  return [
    ["Throughput with 1 partition, messages/s", formatValue(one.perSecond)],
    [
      `Throughput with ${PARTITIONS.large.nodes} partitions, messages/s`,
      formatValue(many.perSecond),
    ],
    [
      label,
      formatValue(ratio),
      target,
      problems.length === 0 ? verdict : `invalid: ${problems.join("; ")}`,
    ],
  ];
}

function pauseRows(kind: string, { steadyMs, changingMs }: Pauses): readonly (readonly string[])[] {
  return [
    [`Longest pause of a ${kind} without a change, ms`, formatValue(steadyMs)],
    atMost(`Longest pause of a ${kind} while repartitioning, ms`, changingMs, TARGETS.pauseMsMax),
  ];
}

function atMost(label: string, value: number, max: number): readonly string[] {
  return [label, formatValue(value), `at most ${max}`, value <= max ? "met" : "missed"];
}
