/** Generates samples of batches on many queues, for the workloads `scaling` and `hot-queue`. */
import type { ClusterClient, QueueHandle } from "@kqueuey/client";
import { ensureDefaultQueue } from "../default-queue.ts";
import { connectKqueuey } from "../drivers/kqueuey.ts";
import { BODY_BYTES, type Measurements, type QueuesSpec, type Target } from "../load-protocol.ts";
import { bodySource } from "./bodies.ts";

const BATCH = 100;
const BACKLOG_BODY_BYTES = 4_096;
const FILLERS = 8;

/** Keeps many queues busy through one client. */
export class QueuesLoad {
  readonly #client: ClusterClient;

  constructor(target: Target) {
    this.#client = connectKqueuey(target);
  }

  /** Lets every caller send, receive and acknowledge a batch in a loop. The rate includes the last loop of each. */
  async run(spec: QueuesSpec, ms: number): Promise<Measurements> {
    const queues = namesOf(spec.prefix, spec.queues).map((name) => this.#client.queue(name));
    const bodies = bodySource(BODY_BYTES);
    const [startedMs, loop] = [performance.now(), performance.eventLoopUtilization()];
    let operations = 0;
    const call = async (queue: QueueHandle): Promise<void> => {
      while (performance.now() < startedMs + ms) {
        await queue.sendBatch(Array.from({ length: BATCH }, bodies));
        const messages = await queue.receive({ maxMessages: BATCH, waitMs: 1_000 });
        await queue.tombstone(messages);
        operations += messages.length;
      }
    };
    await Promise.all(Array.from({ length: spec.callersPerQueue }, () => queues.map(call)).flat());
    return {
      operations,
      perSecond: (operations * 1_000) / (performance.now() - startedMs),
      loadPercent: 100 * performance.eventLoopUtilization(loop).utilization,
    };
  }

  /** Creates `count` queues for a backlog, and leaves `batches` batches in each. */
  async fill(count: number, batches: number): Promise<Measurements> {
    const names = namesOf("backlog", count);
    // The cluster places each queue in the group that has the fewest, so the shares are equal.
    for (const name of names) await ensureDefaultQueue(this.#client, name);
    const queues = names.map((name) => this.#client.queue(name));
    const bodies = bodySource(BACKLOG_BODY_BYTES);
    const pending = Array.from({ length: batches }, () => queues).flat();
    const send = async (): Promise<void> => {
      for (let queue = pending.pop(); queue !== undefined; queue = pending.pop()) {
        await queue.sendBatch(Array.from({ length: BATCH }, bodies));
      }
    };
    await Promise.all(Array.from({ length: FILLERS }, send));
    return { storedBytes: count * batches * BATCH * BACKLOG_BODY_BYTES };
  }
}

function namesOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}
