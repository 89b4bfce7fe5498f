/**
 * The clients that use up the disk space or the memory of a cluster. A producer floods a large queue, whose jobs later
 * end with follow-up messages or as dead letters. A small queue beside it gets single messages. A single queue is
 * refused before the disks are full, so *filler* queues, which each stay within their share, take the last space.
 */
import { type GroupId, must, type Prng } from "@kqueuey/base";
import type { Partition, QueueMachine } from "@kqueuey/queue";
import type { SimCluster } from "../../cluster/cluster.ts";
import { History } from "../../history/history.ts";
import { type CallResult, ClientDriver } from "../client-driver.ts";
import {
  type KnownQueue,
  type Request,
  receiveRequest,
  sendRequest,
  settleRequest,
} from "../commands.ts";
import { type Client, WorkloadContext } from "../context.ts";
import { sendJobsRequest } from "../jobs/job-requests.ts";
import { plainQueue, plainWorkload } from "../plan.ts";
import { createPlannedQueues, waitFor } from "../planned-queues.ts";
import { RequestIds } from "../request-ids.ts";
import { receiptsOf } from "../worker.ts";
import { BacklogWorker } from "./backlog-worker.ts";
import { SHORTAGE_QUEUE_PREFIX, type ShortageKind } from "./shortage-plan.ts";

const ROLES = ["large", "dead", "next", "small"] as const;
type Role = (typeof ROLES)[number];
/** The queue of a send. A number is the position of a filler queue. */
export type Target = "large" | "small" | number;
/** Each filler queue gets a quarter of a WAL segment, so together they exceed the segments that a node has ready. */
export const FILLERS = 16;

const VISIBILITY_TIMEOUT_MS = 3_000;
/** Only the worker makes dead letters, because it has to limit their number. */
const DEAD_LETTER_POLICY = { maximumReceives: 1_000, deadLetterQueue: ROLES.indexOf("dead") };
const BATCH_MESSAGES = 4;
const BODY_BYTES = 8 * 1024;
/** The size of the bodies in one send to the large queue, if the shortage is one of disk space. */
export const BATCH_BYTES: number = BATCH_MESSAGES * BODY_BYTES;
/** A long slot name and a kept result make a message take much memory, so that few messages fill a budget. */
const SLOT_LENGTH = 128;
const BATCH_JOBS = 10;
const RECEIVE_LIMIT = 100;
const KEEP_RESULT_MS = 3_600_000;
/** The pause between two sends to the large queue during the fault phase. */
const PAUSE_MS = 300;

/** Controls the clients through the phases of a run, as `Workload` does. */
export class ShortageWorkload {
  /** The number of messages whose send was confirmed. */
  acknowledged = 0;
  readonly #context: WorkloadContext;
  readonly #kind: ShortageKind;
  readonly #random: Prng;
  readonly #producer: Client;
  #workers: BacklogWorker[] = [];
  #clients = 0;
  #made = 0;

  constructor(cluster: SimCluster, kind: ShortageKind) {
    const random = cluster.random.fork();
    const length = kind === "full disks" ? FILLERS : 0;
    const fillers = Array.from({ length }, (_, at) => `filler-${at}`);
    const queues = [...ROLES, ...fillers].map((role) => ({
      ...plainQueue(SHORTAGE_QUEUE_PREFIX + role, VISIBILITY_TIMEOUT_MS),
      ...(role === "large" && DEAD_LETTER_POLICY),
    }));
    const plan = { ...plainWorkload(0), queues, otherPauseMs: 2 * PAUSE_MS };
    const driver = new ClientDriver(cluster, new History(), random.fork());
    this.#context = new WorkloadContext({ cluster, plan, driver, random: random.fork() });
    this.#kind = kind;
    this.#random = random;
    this.#producer = this.#newClient();
  }

  createQueues(): void {
    createPlannedQueues(this.#context, this.#producer);
  }

  /** Sends one message to the small queue, or a batch to any other. `done` gets "sent" or the error. */
  send(target: Target, done: (outcome: string) => void): void {
    this.#context.submit(this.#producer, this.#requestFor(target), ({ response, reply }) => {
      if (response.kind === "sent") this.acknowledged += response.messageIds.length;
      if (response.kind === "rejected") done(response.reason);
      else done(reply?.kind === "failed" ? reply.code : response.kind);
    });
  }

  /** The Raft group of the large queue. */
  get largeGroup(): GroupId {
    return this.#queue("large").group;
  }

  /** Acknowledges all messages of the large queue with few log entries. It runs the simulation meanwhile. */
  emptyLarge(): void {
    const [queue, { ids }] = [this.#queue("large"), this.#producer];
    const call = (request: Request): CallResult =>
      waitFor<CallResult>(this.#context, (done) =>
        this.#context.submit(this.#producer, request, done),
      );
    for (let limit = RECEIVE_LIMIT; limit > 0;) {
      const received = call(receiveRequest(queue, { limit, waitMs: 0 }, ids.next()));
      const receipts = receiptsOf(queue, received);
      if (receipts.length > 0) call(settleRequest("tombstone", queue, receipts, ids.next()));
      else if (this.#isLargeEmpty()) return;
      else {
        // On a slow network, the leases of a large batch expire before it arrives.
        limit = Math.floor(limit / 2);
        this.#context.cluster.world.runFor(VISIBILITY_TIMEOUT_MS);
      }
    }
  }

  /** Starts the workers, and a producer that competes with them for the space that they free. */
  start(): void {
    const context = this.#context;
    context.isSending = true;
    context.keepActing(this.#producer, (done) => this.send("large", done));
    this.#workers = ROLES.map((role) => {
      const next = role === "large" ? this.#queue("next") : undefined;
      return new BacklogWorker(context, this.#newClient(), this.#queue(role), next);
    });
    for (const worker of this.#workers) worker.run();
  }

  stopSending(): void {
    this.#context.isSending = false;
  }

  /** See `WorkloadContext.suspend`. */
  suspend(): () => void {
    return this.#context.suspend();
  }

  /** Drains the filler queues after the large one, whose jobs therefore have to finish without that space. */
  drain(): void {
    const context = this.#context;
    if (!this.#isLargeEmpty()) {
      context.later(PAUSE_MS, () => this.drain());
      return;
    }
    for (const queue of context.queues.slice(ROLES.length)) {
      const worker = new BacklogWorker(context, this.#newClient(), queue);
      this.#workers.push(worker);
      worker.run();
    }
  }

  get quiet(): boolean {
    return this.#context.busy === 0 && this.refusedJobs.length === 0;
  }

  get tombstones(): number {
    return this.#workers.reduce((sum, { tombstones }) => sum + tombstones, 0);
  }

  /** Describes the finished jobs that the cluster has refused and not accepted since. */
  get refusedJobs(): string[] {
    return this.#workers.flatMap(({ refused }) =>
      [...refused].map(([{ body }, reason]) => `${body} is still refused with ${reason}`),
    );
  }

  /** Whether this workload's queues in the machine's group have no messages. */
  isEmpty(machine: QueueMachine): boolean {
    return this.#context.queues.every((queue) => countIn(machine, queue) === 0);
  }

  /** The queues of this workload have no partitions. */
  unretired(): Partition[] {
    return [];
  }

  /** Describes the remaining work, for the report of a liveness violation. */
  describePending(): string {
    const { cluster, queues } = this.#context;
    const counts = queues.map((queue) => {
      const machine = cluster.leadingReplica(queue.group)?.machine;
      return `${queue.name}: ${machine === undefined ? "no leader" : countIn(machine, queue)}`;
    });
    return counts.join(", ");
  }

  #isLargeEmpty(): boolean {
    const large = this.#queue("large");
    const machine = this.#context.cluster.leadingReplica(large.group)?.machine;
    return machine !== undefined && countIn(machine, large) === 0;
  }

  #requestFor(target: Target): Request {
    const [queue, id] = [this.#queue(target), this.#producer.ids.next()];
    this.#made += 1;
    const name = `${target}-${this.#made}`;
    if (target === "small") return sendRequest(queue, [{ body: name, bytes: 0 }], id);
    const length = this.#kind === "small memory" ? BATCH_JOBS : BATCH_MESSAGES;
    const bodies = Array.from({ length }, (_, at) => `${name}-${at}`);
    if (this.#kind !== "small memory") {
      const messages = bodies.map((body) => ({ body, bytes: BODY_BYTES }));
      return sendRequest(queue, messages, id);
    }
    const common = { queue, group: undefined, delayMs: undefined, keepResultMs: KEEP_RESULT_MS };
    const jobs = bodies.map((body) => ({ body, slot: body.padEnd(SLOT_LENGTH, "s"), ...common }));
    return sendJobsRequest(queue, jobs, id);
  }

  #queue(which: Role | Target): KnownQueue {
    const at = typeof which === "number" ? ROLES.length + which : ROLES.indexOf(which);
    return must(this.#context.queues[at], "a created queue");
  }

  #newClient(): Client {
    this.#clients += 1;
    const random = this.#random.fork();
    return { number: this.#clients, ids: new RequestIds(random.nextU32()), random };
  }
}

function countIn(machine: QueueMachine, { id }: KnownQueue): number {
  const view = machine.describe(id);
  return view === undefined ? 0 : view.available + view.inFlight + view.delayed + view.outbox;
}
