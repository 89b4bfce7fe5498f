/** A test harness for the receive handler, in which the test controls the log and the body reads. */

import { groupId, logIndex, monotonic, must } from "@kqueuey/base";
import {
  encodeReceive,
  encodeTombstone,
  fencingToken,
  NO_REQUEST_ID,
  type Outcome,
  type QueueId,
  QueueMachine,
  queueId,
  type RequestId,
  sequence,
  validateCommand,
} from "@kqueuey/queue";
import { LOST_BODY, type StoreFailure } from "@kqueuey/storage";
import type { EmptyReceive } from "../src/api/empty-receive.ts";
import type { EngineReply, PollRole } from "../src/api/engine-request.ts";
import type { Ticket } from "../src/api/ticket.ts";
import { DeliveryBarrier } from "../src/courier/delivery-barrier.ts";
import type { PendingCommand } from "../src/proposals/proposals.ts";
import { PausedQueues } from "../src/receives/paused-queues.ts";
import { ReceiveHandler } from "../src/receives/receive-handler.ts";
import { ReceiveRegistry } from "../src/receives/receive-registry.ts";
import { DiscardedMessages } from "../src/repair/discarded-messages.ts";
import { LostBodies } from "../src/repair/lost-bodies.ts";
import { creationOf, encoded, entryOf, raiseOf, sendOf } from "../src/testing/manual-log.ts";
import { deliveryBarrierDefaults } from "./default-deps.ts";

export const QUEUE: QueueId = queueId(1);
/** The default request id, which makes consecutive receives retries of one request. */
export const RETRIED_ID = {
  kind: "hash",
  hash: new Uint8Array(16).fill(7),
} as const satisfies RequestId;

export const FAILED: StoreFailure = { code: "io", message: "disk error" };

type Read = (how: "read" | "lost" | "failed" | "dropped") => void;

/** A receive handler on a queue with one message. Its proposals stay pending until the test commits them. */
export class ReceiveHarness {
  readonly machine: QueueMachine = new QueueMachine({ group: groupId(0) });
  receives: ReceiveHandler;
  readonly #registry = new ReceiveRegistry();
  /** The kinds of the proposed commands. */
  readonly proposed: string[] = [];
  readonly #waiting: { command: Uint8Array; pending: PendingCommand | undefined }[] = [];
  readonly #reads: Read[] = [];
  /** The obsolescence check of the most recent body read. */
  isObsolete = (): boolean => true;
  readonly paused: PausedQueues = new PausedQueues();
  /** The number of grants whose bodies were released. */
  released = 0;
  readonly failures: StoreFailure[] = [];
  readonly emptyReceives: EmptyReceive[] = [];
  /** The tasks deferred to the engine's next run. If undefined, they run immediately. */
  deferred: (() => void)[] | undefined;
  #index = 0;
  #nowMs = 1_000;

  constructor() {
    this.receives = this.#createHandler();
    this.#apply(raiseOf());
    this.#apply(creationOf(QUEUE, "orders"));
    this.#apply(sendOf(QUEUE, [""]));
  }

  /** Steps down and starts a new period of leadership. Pending body reads continue. */
  reelect(): void {
    this.lose();
    this.receives.loseAll(0);
    this.receives = this.#createHandler();
  }

  #createHandler(): ReceiveHandler {
    return new ReceiveHandler(10, {
      waitingElsewhere: () => 0,
      clusterNow: () => 0,
      barrier: new DeliveryBarrier(deliveryBarrierDefaults(() => this.machine)),
      registry: this.#registry,
      paused: this.paused,
      emptyReceive: (event) => this.emptyReceives.push(event),
      lost: new LostBodies({
        crc32: () => 0,
        store: { lostBodies: () => [] },
        discarded: new DiscardedMessages([], () => undefined),
        machine: () => this.machine,
        leaderSince: () => 0,
        heldLeases: () => new Map(),
        propose: () => undefined,
      }),
      machine: () => this.machine,
      released: () => {
        this.released += 1;
      },
      leaderSince: () => 0,
      readResponseBodies: (refs, done, { isObsolete, dropped }) => {
        this.isObsolete = isObsolete;
        this.#reads.push((how) => {
          const value = refs.map(() => (how === "lost" ? LOST_BODY : new Uint8Array(0)));
          if (how === "dropped") dropped();
          else done(how === "failed" ? { ok: false, failure: FAILED } : { ok: true, value });
        });
      },
      propose: (command, _operations, pending) => this.#propose(command, pending),
      later: (task) => {
        if (this.deferred === undefined) task();
        else this.deferred.push(task);
      },
      failed: (failure) => this.failures.push(failure),
    });
  }

  /** Proposes a send of one message, in the same way as the replica does. */
  send(outcomes: (Outcome | "lost")[], delayMs?: number): void {
    const command = sendOf(QUEUE, [""], { delayMs });
    const pending = this.receives.expectSend(QUEUE, command, {
      settled: (outcome) => outcomes.push(outcome),
      lost: () => outcomes.push("lost"),
    });
    this.#propose(command, pending);
    this.receives.wake(monotonic(0));
  }

  receive(
    replies: EngineReply[],
    how: {
      readonly requestId?: RequestId;
      readonly waitMs?: number;
      readonly queue?: QueueId;
      readonly limit?: number;
      readonly maxBytes?: number;
      readonly attemptKey?: Uint8Array;
      readonly role?: PollRole;
    } = {},
  ): Ticket {
    const { requestId = RETRIED_ID, waitMs = 0, queue = QUEUE, limit = 1, attemptKey } = how;
    const about = { requestId, queueId: queue, limit, maxBytes: how.maxBytes ?? 1_000, attemptKey };
    const command = encoded(encodeReceive, about);
    const ticket: Ticket = {
      reply: (reply) => replies.push(reply),
      cancelled: false,
      origin: 0,
      receive: 0,
    };
    this.receives.submit(ticket, {
      command,
      queue,
      maxMessages: limit,
      role: how.role,
      waitMs,
      nowMs: monotonic(0),
    });
    return ticket;
  }

  /** Drops all pending proposals, as a step-down does. */
  lose(): void {
    for (const { pending } of this.#waiting.splice(0)) pending?.lost();
  }

  cancel(ticket: Ticket): void {
    ticket.cancelled = true;
    this.receives.cancel(ticket);
  }

  /** Advances the clock by `passMs` and applies all pending proposals. */
  commit(passMs = 0): void {
    if (passMs > 0) {
      this.#nowMs += passMs;
      this.#apply(sendOf(QUEUE, [""]));
    }
    for (const { command, pending } of this.#waiting.splice(0)) {
      const outcome = this.#apply(command);
      pending?.settled(outcome);
    }
    this.receives.wake(monotonic(0));
  }

  /** Completes all pending body reads in the given way. */
  read(how: Parameters<Read>[0] = "read"): void {
    for (const read of this.#reads.splice(0)) read(how);
  }

  /** Drops the pending sends and keeps the other proposals. */
  loseSends(): void {
    const sends = this.#waiting.filter(
      (_, at) => this.proposed.at(at - this.#waiting.length) === "send",
    );
    for (const each of sends) {
      this.#waiting.splice(this.#waiting.indexOf(each), 1);
      each.pending?.lost();
    }
  }

  /** Tombstones the first message on behalf of its receiver. */
  delete(): void {
    const leases = [{ sequence: sequence(1), token: fencingToken(1) }];
    this.#apply(encoded(encodeTombstone, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases }));
  }

  get inFlight(): number {
    return this.machine.describe(QUEUE)?.inFlight ?? 0;
  }

  #propose(command: Uint8Array, pending: PendingCommand | undefined): void {
    const valid = validateCommand(command);
    this.proposed.push(valid.ok ? valid.kind : "malformed");
    this.#waiting.push({ command: command.slice(), pending });
  }

  #apply(command: Uint8Array): Outcome {
    let found: Outcome | undefined;
    this.#index += 1;
    this.machine.apply(logIndex(this.#index), entryOf([command], this.#nowMs), {
      outcome: (_ordinal, outcome) => {
        found = outcome;
      },
    });
    return must(found, "an outcome");
  }
}
