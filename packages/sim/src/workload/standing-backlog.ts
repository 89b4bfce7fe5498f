/**
 * A backlog that stays in the cluster while the other workloads drain, so that erasure has to separate dead bodies
 * from live ones. One queue holds a stored batch, and another holds ordinary records. Every method runs the simulation
 * until its calls have ended, and must therefore be called while there are no faults.
 */
import type { SimCluster } from "../cluster/cluster.ts";
import { History } from "../history/history.ts";
import { type CallResult, ClientDriver } from "./client-driver.ts";
import { type Request, receiveRequest, sendRequest, settleRequest } from "./commands.ts";
import { type Client, WorkloadContext } from "./context.ts";
import { plainQueue, plainWorkload } from "./plan.ts";
import { createPlannedQueues, waitFor } from "./planned-queues.ts";
import { RequestIds } from "./request-ids.ts";
import { standardSendRequest } from "./stored-batch.ts";
import { receiptsOf } from "./worker.ts";

/** The names of the backlog's queues start with this. */
export const STANDING_QUEUE_PREFIX = "standing-";
/** The number of messages that each queue starts with. */
export const STANDING_MESSAGES = 20;
/** Bodies of this size take less space in their batch than as records, even after a few of them have ended. */
const BODY_BYTES = 24;
const VISIBILITY_TIMEOUT_MS = 30_000;

/** Sends the backlog, and consumes it a few messages at a time. */
export class StandingBacklog {
  /** The bodies that were sent and have not been received yet. */
  readonly undelivered: Set<string> = new Set();
  readonly #context: WorkloadContext;
  readonly #client: Client;

  constructor(cluster: SimCluster) {
    const random = cluster.random.fork();
    const queues = ["batch", "records"].map((kind) =>
      plainQueue(STANDING_QUEUE_PREFIX + kind, VISIBILITY_TIMEOUT_MS),
    );
    const plan = { ...plainWorkload(0), queues };
    const driver = new ClientDriver(cluster, new History(), random.fork());
    this.#context = new WorkloadContext({ cluster, plan, driver, random: random.fork() });
    this.#client = { number: 1, ids: new RequestIds(random.nextU32()), random };
  }

  /** Creates and fills the queues, and ends the first message of each. */
  fill(): void {
    createPlannedQueues(this.#context, this.#client);
    for (const [at, queue] of this.#context.queues.entries()) {
      const bodies = Array.from({ length: STANDING_MESSAGES }, (_, row) => `standing${at}/${row}`);
      const messages = bodies.map((body) => ({ body, bytes: BODY_BYTES }));
      const send = [queue, messages, this.#client.ids.next()] as const;
      this.#call(at === 0 ? standardSendRequest(this.#context, ...send) : sendRequest(...send));
      for (const body of bodies) this.undelivered.add(body);
    }
    this.consume(1);
  }

  /** Receives and acknowledges up to `limit` messages of each queue. */
  consume(limit: number): void {
    const { ids } = this.#client;
    for (const queue of this.#context.queues) {
      const received = this.#call(receiveRequest(queue, { limit, waitMs: 0 }, ids.next()));
      const receipts = receiptsOf(queue, received);
      for (const { body } of receipts) this.undelivered.delete(body);
      if (receipts.length > 0) this.#call(settleRequest("tombstone", queue, receipts, ids.next()));
    }
  }

  #call(request: Request): CallResult {
    return waitFor<CallResult>(this.#context, (done) =>
      this.#context.submit(this.#client, request, done),
    );
  }
}
