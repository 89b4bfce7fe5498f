/**
 * A simulated client that starts and cancels move tasks, which redrive dead letters or move messages between any
 * queues.
 */
import { TASK_ID_BYTES } from "@kqueuey/queue";
import type { KnownQueue } from "./commands.ts";
import { cancelMoveRequest, startMoveRequest } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";

/** Rates in messages per second. 0 means that no rate is specified. */
const RATES = [0, 2, 20, 200, 500];

/** Starts and cancels random move tasks until the workload stops sending. */
export class Mover {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  #started: { readonly queue: KnownQueue; readonly taskId: Uint8Array } | undefined;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => this.#act(done));
  }

  #act(done: () => void): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    if (this.#started !== undefined && random.chance(1, 4)) {
      const { queue, taskId } = this.#started;
      context.submit(this.#client, cancelMoveRequest(queue, taskId, ids.next()), () => done());
      return;
    }
    const queue = this.#pickSource();
    const taskId = Uint8Array.from({ length: TASK_ID_BYTES }, () => random.between(0, 255));
    this.#started = { queue, taskId };
    const isFifo = queue.fifo !== undefined;
    const all = [...context.queues, ...context.temporary];
    const sameKind = all.filter(({ fifo }) => (fifo !== undefined) === isFifo);
    const destination = random.chance(1, 2) ? undefined : random.pick(sameKind);
    const rate = random.pick(RATES);
    const options = { taskId, destination, perSecond: rate === 0 ? undefined : rate };
    context.submit(this.#client, startMoveRequest(queue, options, ids.next()), () => done());
  }

  /** Usually picks a dead-letter queue, if there is one. */
  #pickSource(): KnownQueue {
    const { random } = this.#client;
    const { plan, queues, temporary } = this.#context;
    const fragile = plan.queues.filter((queue) => queue.maximumReceives > 0);
    const dead =
      queues[(fragile.length > 1 ? random.pick(fragile) : fragile[0])?.deadLetterQueue ?? -1];
    if (dead !== undefined && random.chance(2, 3)) return dead;
    return random.pick([...queues, ...temporary]);
  }
}
