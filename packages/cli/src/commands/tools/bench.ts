/** `kqueuey bench`: a simple load generator that checks a cluster and measures its approximate throughput. */
import { randomFillSync } from "node:crypto";
import type { ClusterClient, Message, QueueHandle } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import { countParser, parseSize } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { Progress } from "../../render/progress.ts";
import { formatCount, formatMessages, renderTable } from "../../render/table.ts";
import { Latencies } from "./latencies.ts";

interface Options extends ClusterOptions {
  readonly messages: number;
  readonly size: number;
  readonly batch: number;
  readonly queue: string;
  readonly inFlight: number;
  readonly keep?: boolean;
}

/** The wait time of one receive. After EMPTY_RECEIVES_MAX empty receives in a row, messages count as missing. */
const WAIT_MS = 2_000;
const EMPTY_RECEIVES_MAX = 15;

/** Registers `kqueuey bench`. */
export function addBench(parent: Command, context: CliContext): void {
  const command = parent
    .command("bench")
    .summary("measure send, receive and acknowledge throughput")
    .description(
      "Sends messages of random bytes while receiving and acknowledging them, then prints " +
        "throughput and latency. It creates a queue for this, and deletes it afterwards.",
    )
    .option("--messages <count>", "number of messages", countParser(1, 1_000_000_000), 100_000)
    .option("--size <bytes>", "message body size: 1 to 1MiB", parseSize, 128)
    .option("--batch <count>", "messages per call: 1 to 1000", countParser(1, 1_000), 100)
    .option("--in-flight <count>", "concurrent calls of each kind", countParser(1, 256), 16)
    .option("--queue <queue>", "the queue to create; it must not exist yet", "kqueuey-bench")
    .option("--keep", "do not delete the queue afterwards");
  addClusterOptions(command, [
    "kqueuey bench",
    "kqueuey bench --messages 1000000 --size 1KiB --batch 10",
  ]).action((options: Options) =>
    withClient(context, options, (client) => bench(context, client, options)),
  );
}

interface Run {
  readonly queue: QueueHandle;
  readonly options: Options;
  readonly nowMs: () => number;
  readonly signal: AbortSignal;
  /** Aborted once every message has been received, to cancel the remaining long polls. */
  readonly allReceived: AbortController;
  readonly send: Latencies;
  readonly receive: Latencies;
  readonly tombstone: Latencies;
  readonly progress: Progress;
  toSend: number;
  sent: number;
  received: number;
  tombstoned: number;
}

async function bench(context: CliContext, client: ClusterClient, options: Options): Promise<void> {
  const { created } = await client.createQueue(options.queue, { signal: context.signal });
  // Even an empty queue is refused, because an application may send to it at any moment.
  if (!created) {
    throw new KQueueyError(
      "UNSAFE",
      `queue ${options.queue} already exists, and bench would delete its messages: name a new queue with --queue, or delete this one if an earlier run left it behind`,
    );
  }
  const run: Run = {
    queue: client.queue(options.queue),
    options,
    nowMs: context.nowMs,
    signal: context.signal,
    allReceived: new AbortController(),
    send: new Latencies(),
    receive: new Latencies(),
    tombstone: new Latencies(),
    progress: new Progress(context, "deleted"),
    toSend: options.messages,
    sent: 0,
    received: 0,
    tombstoned: 0,
  };
  try {
    const times = await runLoops(run);
    run.progress.end();
    report(context, run, times);
  } finally {
    run.progress.end();
    if (options.keep !== true) await client.deleteQueue(options.queue);
  }
}

interface Times {
  readonly sendSeconds: number;
  readonly totalSeconds: number;
}

async function runLoops(run: Run): Promise<Times> {
  const { inFlight } = run.options;
  const startedAtMs = run.nowMs();
  let sentAtMs = startedAtMs;
  const workers = Array.from({ length: inFlight }, () => receiveLoop(run));
  const senders = Array.from({ length: inFlight }, () => sendLoop(run));
  const sent = Promise.all(senders).then(() => {
    sentAtMs = run.nowMs();
  });
  await Promise.all([...workers, sent]);
  return {
    sendSeconds: (sentAtMs - startedAtMs) / 1_000,
    totalSeconds: (run.nowMs() - startedAtMs) / 1_000,
  };
}

async function sendLoop(run: Run): Promise<void> {
  const { options } = run;
  while (run.toSend > 0) {
    const count = Math.min(run.toSend, options.batch);
    run.toSend -= count;
    const bytes = randomFillSync(new Uint8Array(count * options.size));
    const messages = Array.from({ length: count }, (_, index) =>
      bytes.subarray(index * options.size, (index + 1) * options.size),
    );
    const startedAtMs = run.nowMs();
    const { sent } = await run.queue.sendBatch(messages, { signal: run.signal });
    run.send.record(run.nowMs() - startedAtMs);
    run.sent += sent;
  }
}

async function receiveLoop(run: Run): Promise<void> {
  const { options, queue, signal } = run;
  let empty = 0;
  while (run.received < options.messages && empty < EMPTY_RECEIVES_MAX) {
    const startedAtMs = run.nowMs();
    const messages = await receive(run);
    if (messages.length === 0) {
      empty += 1;
      continue;
    }
    empty = 0;
    const receivedAtMs = run.nowMs();
    run.receive.record(receivedAtMs - startedAtMs);
    run.received += messages.length;
    if (run.received >= options.messages) run.allReceived.abort();
    const outcomes = await queue.tombstone(messages, { signal });
    run.tombstone.record(run.nowMs() - receivedAtMs);
    run.tombstoned += outcomes.filter((outcome) => outcome.outcome === "effective").length;
    run.progress.show({ done: run.tombstoned, fraction: run.tombstoned / options.messages });
  }
}

/**
 * Makes one long poll. Returns no messages if the poll is cancelled because the other receive loops have received all
 * messages.
 */
async function receive(run: Run): Promise<readonly Message[]> {
  const { allReceived } = run;
  const signal = AbortSignal.any([run.signal, allReceived.signal]);
  try {
    return await run.queue.receive({ maxMessages: run.options.batch, waitMs: WAIT_MS, signal });
  } catch (error) {
    if (allReceived.signal.aborted && KQueueyError.is(error) && error.code === "CANCELLED")
      return [];
    throw error;
  }
}

function report(context: CliContext, run: Run, times: Times): void {
  const rows = [
    { what: "send", count: run.sent, seconds: times.sendSeconds, latencies: run.send },
    { what: "receive", count: run.received, seconds: times.totalSeconds, latencies: run.receive },
    {
      what: "tombstone",
      count: run.tombstoned,
      seconds: times.totalSeconds,
      latencies: run.tombstone,
    },
  ].map(({ what, count, seconds, latencies }) => ({
    what,
    messages: count,
    messagesPerSecond: Math.round(count / Math.max(seconds, 0.001)),
    p50Ms: latencies.percentile(50),
    p99Ms: latencies.percentile(99),
    maxMs: latencies.percentile(100),
  }));
  const { messages, size, batch } = run.options;
  const text = renderTable(
    [
      { title: "call" },
      { title: "messages", align: "right" },
      { title: "messages/s", align: "right" },
      { title: "p50 ms", align: "right" },
      { title: "p99 ms", align: "right" },
      { title: "max ms", align: "right" },
    ],
    rows.map((row) => [
      row.what === "tombstone" ? "ack" : row.what,
      formatCount(row.messages),
      formatCount(row.messagesPerSecond),
      row.p50Ms.toFixed(1),
      row.p99Ms.toFixed(1),
      row.maxMs.toFixed(1),
    ]),
  );
  const seconds = times.totalSeconds.toFixed(1);
  const head = `${formatCount(messages)} messages of ${size} bytes, ${batch} per call, in ${seconds} s\n\n`;
  const json = { messages, size, batch, seconds: times.totalSeconds, calls: rows };
  print(context, run.options, { json, text: `${head}${text}` });
  if (run.tombstoned >= messages) return;
  context.err(
    `kqueuey: ${formatMessages(messages - run.tombstoned)} sent but not received and acknowledged\n`,
  );
  throw new CommandExit(EXIT_CODE.refused);
}
