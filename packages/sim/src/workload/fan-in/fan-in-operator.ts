/**
 * A simulated client that reschedules waiting parents and retries dead children. It also keeps a temporary queue, which
 * it purges, moves into another queue or deletes. The operators of the job workload cause the other endings.
 */
import { DEFAULT_ATTRIBUTES, TASK_ID_BYTES } from "@kqueuey/queue";
import { purgeRequest, startMoveRequest } from "../admin-requests.ts";
import { type KnownQueue, type Request, receiveRequest, settleRequest } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import { createQueue, deleteQueue } from "../create-queue.ts";
import type { FanInPlan } from "../jobs/fan-in-plan.ts";
import { DELAYS_MS } from "../jobs/job-maker.ts";
import { JOB_QUEUE_PREFIX } from "../jobs/job-plan.ts";
import { changeRequest } from "../jobs/job-requests.ts";
import { peekAtLeaders } from "../jobs/peek-at-leaders.ts";
import { receiptsOf } from "../worker.ts";
import type { FanOutProducer } from "./fan-out-producer.ts";

const TEMPORARY_ATTRIBUTES = { ...DEFAULT_ATTRIBUTES, visibilityTimeoutMs: 500 };
const TEMPORARY_USAGE = { settings: {}, groups: 2, isPartitionable: false, isTemporary: true };
const FORGET_MS_MAX = 500;
const WIDE_RECEIVE = { limit: 400, waitMs: 0 };

/** Acts on random parents and on the temporary queue until the workload stops sending. */
export class FanInOperator {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #plan: FanInPlan;
  #created = 0;

  constructor(context: WorkloadContext, client: Client, plan: FanInPlan) {
    this.#context = context;
    this.#client = client;
    this.#plan = plan;
  }

  run(): void {
    const context = this.#context;
    context.keepActing(this.#client, (done) => {
      const request = context.allowsFanIn ? this.#changeMessage() : undefined;
      if (request !== undefined) context.submit(this.#client, request, done);
      else if (context.allowsFanIn && happens(this.#client, this.#plan.rates.temporary))
        this.#changeTemporary(done);
      else done();
    });
  }

  /** Has the producer fill a new queue with the children of one parent, and then ends them in large batches. */
  runWide(producer: FanOutProducer): void {
    const context = this.#context;
    let isStarted = false;
    context.keepActing(this.#client, (done) => {
      if (isStarted || !context.allowsFanIn) {
        done();
        return;
      }
      this.#create("wide", (queue) => {
        isStarted = queue !== undefined;
        if (queue === undefined) done();
        else producer.fanOutWide(queue, () => this.#consume(queue, done));
      });
    });
  }

  /** Acknowledges batches, and deletes the queue when it is empty or, occasionally, before that. */
  #consume(queue: KnownQueue, done: () => void): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const remove = (): void => deleteQueue(context, this.#client, queue, done);
    context.submit(this.#client, receiveRequest(queue, WIDE_RECEIVE, ids.next()), (result) => {
      const receipts = receiptsOf(queue, result);
      if (receipts[0] === undefined || random.chance(1, 6)) {
        remove();
        return;
      }
      const request = settleRequest("tombstoneRanges", receipts[0].queue, receipts, ids.next());
      context.submit(this.#client, request, () => this.#consume(queue, done));
    });
  }

  #changeMessage(): Request | undefined {
    const { cluster, queues } = this.#context;
    const { random, ids } = this.#client;
    const { rates } = this.#plan;
    const messages = queues.flatMap((queue) =>
      peekAtLeaders(cluster, queue, Number.POSITIVE_INFINITY),
    );
    const dead = messages.filter(
      ({ job, sourceQueue }) => job?.hasPlace && sourceQueue !== undefined,
    );
    const retries = dead.length > 0 && happens(this.#client, rates.redrive);
    const candidates = retries ? dead : messages.filter(({ job }) => job?.waitsForChildren);
    if (!retries && (candidates.length === 0 || !happens(this.#client, rates.reschedule)))
      return undefined;
    const { partition, sequence: message } = random.pick(candidates);
    const change = {
      action: retries ? "retry" : "reschedule",
      message,
      delayMs: random.pick(DELAYS_MS),
      acceptsIncomplete: (!retries && random.chance(1, 2)) || undefined,
    } as const;
    return changeRequest(partition, change, ids.next(), false);
  }

  #changeTemporary(done: () => void): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const [queue] = context.temporary;
    if (queue === undefined) {
      this.#create("passing", (created) => {
        if (created !== undefined) context.temporary.push(created);
        done();
      });
      return;
    }
    const action = random.pick(["purge", "move", "move", "delete", "wait"] as const);
    if (action === "wait") done();
    else if (action === "purge")
      context.submit(this.#client, purgeRequest(queue, ids.next(), undefined), done);
    else if (action === "move") this.#move(queue, done);
    else {
      // The other clients keep using the queue for a while, so that some heirs become undeliverable.
      deleteQueue(context, this.#client, queue, () =>
        context.later(random.between(0, FORGET_MS_MAX), () => {
          context.temporary.shift();
          done();
        }),
      );
    }
  }

  #move(queue: KnownQueue, done: () => void): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const taskId = Uint8Array.from({ length: TASK_ID_BYTES }, () => random.between(0, 255));
    const destination = random.pick(context.workQueues.filter(({ fifo }) => fifo === undefined));
    const task = { taskId, destination, perSecond: undefined };
    context.submit(this.#client, startMoveRequest(queue, task, ids.next()), done);
  }

  #create(purpose: string, done: (queue: KnownQueue | undefined) => void): void {
    const context = this.#context;
    this.#created += 1;
    const name = `${JOB_QUEUE_PREFIX}${purpose}-${this.#created}`;
    const queue = { name, attributes: TEMPORARY_ATTRIBUTES, candidates: context.drawCandidates() };
    createQueue(context, this.#client, queue, (created) =>
      done(created && { name, jobs: TEMPORARY_USAGE, ...created, ...context.routing }),
    );
  }
}
