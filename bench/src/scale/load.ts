/**
 * The load process of the scaling benchmark. It keeps many queues busy through one client, and responds to each command
 * with its counters.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient, type QueueHandle } from "@kqueuey/client";
import { bodySource } from "../bodies.ts";
import { LOAD, PARTITIONS, queueNames } from "./method.ts";

/** A command from the main process. */
export type LoadCommand =
  /** Creates queues of its own for a backlog, and leaves `batches` batches in each. */
  | { readonly kind: "fill"; readonly batches: number }
  /** Replaces the current load. Without `rate`, in messages per second, the callers never pause. */
  | { readonly kind: "run"; readonly rate?: number }
  /** Replaces the current load with callers that never pause, and that share one queue with this many partitions. */
  | { readonly kind: "runOneQueue"; readonly partitions: number }
  | { readonly kind: "read" };

/** The cumulative counters of the load process. */
export interface LoadCounters {
  readonly messages: number;
  readonly nowMs: number;
  /** The time during which the event loop was not idle, which includes waiting for a core. */
  readonly activeMs: number;
}

const FILLERS = 8;
const RECEIVE_BYTES_MAX = 4_194_304;
/** A send, a receive and an acknowledgement each count as a third of a message, which smooths short measurements. */
const CALLS_PER_MESSAGE = 3;

const client = createClient({ endpoints: process.argv.slice(2), name: "bench", timeoutMs: 60_000 });
let busyQueues: readonly QueueHandle[] | undefined;
let stopCallers = (): Promise<unknown> => Promise.resolve();
let operations = 0;

process.once("disconnect", () => process.exit(0));
process.on("message", (command: LoadCommand) => {
  execute(command).then((counters) => process.send?.(counters), fail);
});

async function execute(command: LoadCommand): Promise<LoadCounters> {
  if (command.kind === "fill") await fill(command.batches);
  if (command.kind === "run") await runManyQueues(command.rate);
  if (command.kind === "runOneQueue") await runOneQueue(command.partitions);
  return {
    messages: operations / CALLS_PER_MESSAGE,
    nowMs: performance.now(),
    activeMs: performance.eventLoopUtilization().active,
  };
}

async function fill(batches: number): Promise<void> {
  const queues = await createQueues("backlog");
  const bodies = bodySource(LOAD.backlogBodyBytes);
  const pending = Array.from({ length: batches }, () => queues).flat();
  const send = async (): Promise<void> => {
    for (let queue = pending.pop(); queue !== undefined; queue = pending.pop()) {
      await queue.sendBatch(Array.from({ length: LOAD.batch }, bodies));
    }
  };
  await Promise.all(Array.from({ length: FILLERS }, send));
}

async function runManyQueues(rate: number | undefined): Promise<void> {
  await stopCallers();
  const queues = busyQueues ?? (await createQueues("busy"));
  busyQueues = queues;
  run(Array.from({ length: LOAD.callersPerQueue }, () => queues).flat(), { rate });
}

async function runOneQueue(partitions: number): Promise<void> {
  await stopCallers();
  const name = `partitions-${partitions}`;
  await client.ensureQueue(name, { attributes: { partitions } });
  const callers = Array.from({ length: PARTITIONS.callers }, () => client.queue(name));
  // The client would merge the receives of one queue into one call, unless they limit their size.
  run(callers, { maxBytes: RECEIVE_BYTES_MAX });
}

/** Starts one caller per element of `callers`. */
function run(
  callers: readonly QueueHandle[],
  { rate, maxBytes }: { readonly rate?: number | undefined; readonly maxBytes?: number },
): void {
  const bodies = bodySource(LOAD.bodyBytes);
  const gapMs = rate === undefined ? 0 : (LOAD.batch * 1_000) / rate;
  const startedMs = performance.now();
  let isRunning = true;
  const call = async (queue: QueueHandle, index: number): Promise<void> => {
    for (let turn = index; isRunning; turn += callers.length) {
      const waitMs = startedMs + turn * gapMs - performance.now();
      if (waitMs > 0) await pause(waitMs);
      if (!isRunning) return;
      await queue.sendBatch(Array.from({ length: LOAD.batch }, bodies));
      operations += LOAD.batch;
      const messages = await queue.receive({ maxMessages: LOAD.batch, waitMs: 1_000, maxBytes });
      operations += messages.length;
      await queue.tombstone(messages);
      operations += messages.length;
    }
  };
  const finished = Promise.all(callers.map(call)).catch(fail);
  stopCallers = () => {
    isRunning = false;
    return finished;
  };
}

/** Creates the missing queues. The cluster places each in the group that has the fewest, so the shares are equal. */
async function createQueues(prefix: "backlog" | "busy"): Promise<readonly QueueHandle[]> {
  const names = queueNames(prefix);
  for (const name of names) await client.ensureQueue(name);
  return names.map((name) => client.queue(name));
}

function fail(error: unknown): never {
  console.error(error);
  process.exit(1);
}
