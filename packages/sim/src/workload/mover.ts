/**
 * A simulated client that starts and cancels move tasks, which redrive dead letters or move messages between any
 * queues.
 */
import { TASK_ID_BYTES, usablePartitions } from "@kqueuey/queue";
import { cancelMoveRequest, findRequest, startMoveRequest } from "./admin-requests.ts";
import type { KnownQueue, Request } from "./commands.ts";
import { partitionOf } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { completeRedrivePlan, drawRedrivePlan, type Route } from "./redrive-plans.ts";

interface TaskChoices {
  readonly destination?: KnownQueue | undefined;
  readonly taskId?: Uint8Array;
  /** Gives each source its route. Without it, the task has a random plan or none. */
  readonly routeOf?: (source: number) => Route;
}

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
      const id = ids.next();
      this.#callEach(queue, (holder) => cancelMoveRequest(holder, taskId, id), done);
      return;
    }
    const queue = this.#pickSource();
    const taskId = this.#drawTaskId();
    const isFifo = queue.fifo !== undefined;
    const all = [...context.queues, ...context.temporary];
    const sameKind = all.filter(({ fifo }) => (fifo !== undefined) === isFifo);
    const destination = random.chance(1, 2) ? undefined : random.pick(sameKind);
    this.start(queue, done, { destination, taskId });
  }

  /** Starts a task at a random rate. Without a destination, its messages return to their sources. */
  start(
    queue: KnownQueue,
    done: () => void,
    { destination, routeOf, taskId = this.#drawTaskId() }: TaskChoices = {},
  ): void {
    const { random, ids } = this.#client;
    this.#started = { queue, taskId };
    const rate = random.pick(RATES);
    const options = { taskId, destination, perSecond: rate === 0 ? undefined : rate };
    const id = ids.next();
    const start = (holder: KnownQueue, count: number): Request => {
      const plan = routeOf
        ? completeRedrivePlan(this.#context, holder, routeOf)
        : drawRedrivePlan(this.#context, random, holder, destination);
      const shares = count > 1 ? count : undefined;
      return startMoveRequest(holder, { plan, shares, ...options }, id);
    };
    this.#callEach(queue, start, done);
  }

  #drawTaskId(): Uint8Array {
    return Uint8Array.from({ length: TASK_ID_BYTES }, () => this.#client.random.between(0, 255));
  }

  /** Makes a call to the queue, or to its `count` partitions one after the other, as the broker of a real node does. */
  #callEach(
    queue: KnownQueue,
    requestFor: (holder: KnownQueue, count: number) => Request,
    done: () => void,
  ): void {
    const context = this.#context;
    const callFrom = (holders: readonly KnownQueue[], at: number): void => {
      const holder = holders[at];
      if (holder === undefined) done();
      else
        context.submit(this.#client, requestFor(holder, holders.length), () =>
          callFrom(holders, at + 1),
        );
    };
    if (queue.isRouted !== true) {
      callFrom([queue], 0);
      return;
    }
    context.submit(this.#client, findRequest(queue.catalogued?.name ?? queue.name), ({ reply }) => {
      const entry = reply?.kind === "found" ? reply.entry : undefined;
      if (entry?.queueId !== queue.id) {
        done();
        return;
      }
      const holders = entry.partitions === undefined ? [entry] : usablePartitions(entry.partitions);
      callFrom(
        holders.map((holder) => partitionOf(queue, holder)),
        0,
      );
    });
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
