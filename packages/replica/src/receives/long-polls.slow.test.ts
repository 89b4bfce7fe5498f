/**
 * Tests the cost of ten thousand waiting long polls, measured in state machine accesses and proposals rather than time.
 * The polls must cost nothing while their queue is idle, even if other queues are busy.
 */

import { groupId, logIndex, monotonic } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeDeleteQueue,
  encodeExtend,
  encodeReceive,
  encodeRelease,
  fencingToken,
  NO_REQUEST_ID,
  type Outcome,
  type QueueId,
  QueueMachine,
  queueId,
  sequence,
} from "@kqueuey/queue";
import { beforeEach, describe, expect, test } from "vitest";
import { deliveryBarrierDefaults } from "../../test/default-deps.ts";
import type { EngineReply } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { DeliveryBarrier } from "../courier/delivery-barrier.ts";
import { DiscardedMessages } from "../repair/discarded-messages.ts";
import { LostBodies } from "../repair/lost-bodies.ts";
import { creationOf, encoded, entryOf, sendOf } from "../testing/manual-log.ts";
import { PausedQueues } from "./paused-queues.ts";
import { ReceiveHandler } from "./receive-handler.ts";
import { ReceiveRegistry } from "./receive-registry.ts";

const POLLS = 10_000;
const WAIT_MS = 20_000;
const QUIET = queueId(1);
const BUSY = queueId(2);

/** A receive handler with a manually driven log, which counts the work done. */
class Counted {
  readonly replies: EngineReply[] = [];
  readonly tickets: Ticket[] = [];
  /** The number of accesses to the state machine. */
  machineAccesses = 0;
  proposals = 0;
  readonly #machine = new QueueMachine({ group: groupId(0) });
  readonly #proposed: { command: Uint8Array; settled: (outcome: Outcome) => void }[] = [];
  readonly #receives: ReceiveHandler;
  #index = 0;
  #nowMs = 0;

  constructor() {
    this.#receives = new ReceiveHandler(POLLS, {
      waitingElsewhere: () => 0,
      clusterNow: () => 0,
      barrier: new DeliveryBarrier(deliveryBarrierDefaults(() => this.#machine)),
      registry: new ReceiveRegistry(),
      paused: new PausedQueues(),
      released: () => undefined,
      leaderSince: () => 0,
      lost: new LostBodies({
        crc32: () => 0,
        store: { lostBodies: () => [] },
        discarded: new DiscardedMessages([], () => undefined),
        machine: () => this.#machine,
        leaderSince: () => 0,
        heldLeases: () => new Map(),
        propose: () => undefined,
      }),
      machine: () => {
        this.machineAccesses += 1;
        return this.#machine;
      },
      readResponseBodies: (refs, done) => {
        done({ ok: true, value: refs.map(() => new Uint8Array(0)) });
      },
      propose: (command, _operations, pending) => {
        this.proposals += 1;
        const settled = (outcome: Outcome): void => pending?.settled(outcome);
        this.#proposed.push({ command: command.slice(), settled });
      },
      later: (task) => task(),
      failed: () => undefined,
    });
    for (const id of [QUIET, BUSY]) this.apply(creationOf(id, `q${id}`));
  }

  poll(queue: QueueId): void {
    const about = { requestId: NO_REQUEST_ID, queueId: queue };
    const command = encoded(encodeReceive, { ...about, limit: 10, maxBytes: 1_000 });
    const ticket: Ticket = {
      reply: (reply) => this.replies.push(reply),
      cancelled: false,
      origin: 0,
      receive: 0,
    };
    this.tickets.push(ticket);
    const nowMs = monotonic(this.#nowMs);
    this.#receives.submit(ticket, { command, queue, maxMessages: 10, waitMs: WAIT_MS, nowMs });
  }

  /** Cancels a poll, as when its caller disconnects. */
  cancel(ticket: Ticket): void {
    ticket.cancelled = true;
    this.#receives.cancel(ticket);
  }

  send(queue: QueueId, delayMs = 0): void {
    this.apply(sendOf(queue, [""], { delayMs }));
  }

  /** Advances the clock, applies a time entry and ticks the handler. */
  pass(ms: number): void {
    this.#nowMs += ms;
    this.apply(undefined);
    this.#receives.tick(monotonic(this.#nowMs));
    this.#receives.wake(monotonic(this.#nowMs));
  }

  /** Applies all proposals, including those that result from applying them. */
  commit(): void {
    for (let next = this.#proposed.shift(); next !== undefined; next = this.#proposed.shift()) {
      next.settled(this.apply(next.command));
      this.#receives.wake(monotonic(this.#nowMs));
    }
  }

  /** Ends the lease of the first message with an extend to zero or a release. */
  endLease(kind: "extend" | "release"): void {
    const leases = [{ sequence: sequence(1), token: fencingToken(1), ms: 0 }];
    const command = { requestId: NO_REQUEST_ID, queueId: QUIET, leases };
    this.apply(encoded(kind === "extend" ? encodeExtend : encodeRelease, command));
  }

  delete(queue: QueueId): void {
    this.apply(encoded(encodeDeleteQueue, { requestId: NO_REQUEST_ID, queueId: queue }));
  }

  endAll(): void {
    this.#receives.endAll();
  }

  apply(command: Uint8Array | undefined): Outcome {
    let outcome: Outcome = { kind: "rejected", reason: "malformed" };
    const data = entryOf(command === undefined ? [] : [command], 1_000 + this.#nowMs);
    this.#index += 1;
    this.#machine.apply(logIndex(this.#index), data, {
      outcome: (_ordinal, found) => {
        outcome = found;
      },
    });
    for (const queue of this.#machine.drainWoken()) this.#receives.markWoken(queue);
    return outcome;
  }
}

let bench = new Counted();

beforeEach(() => {
  bench = new Counted();
  // A leader attaches its roster of workers to the state machine once, in its first iteration.
  bench.pass(0);
  for (let at = 0; at < POLLS; at++) bench.poll(QUIET);
  expect(bench.replies).toEqual([]);
  bench.machineAccesses = 0;
  bench.proposals = 0;
});

function counts(): readonly number[] {
  return bench.replies.map((reply) => (reply.kind === "granted" ? reply.grant.count : -1));
}

describe("ten thousand long polls", () => {
  test("waiting polls cost nothing while all queues are idle", () => {
    for (let tick = 0; tick < 1_900; tick++) bench.pass(10);
    expect([bench.machineAccesses, bench.proposals, bench.replies.length]).toEqual([0, 0, 0]);
  });

  test("waiting polls cost nothing when another queue is busy", () => {
    for (let at = 0; at < 100; at++) {
      bench.send(BUSY);
      bench.pass(1);
    }
    expect([bench.proposals, bench.replies.length]).toEqual([0, 0]);
    // The cost depends on how often the other queue wakes, not on the number of waiting polls.
    expect(bench.machineAccesses).toBeLessThanOrEqual(200);
  });

  test("one message causes one proposal and goes to the first waiting poll", () => {
    bench.send(QUIET);
    bench.pass(1);
    bench.commit();
    expect(bench.proposals).toBe(1);
    expect(counts()).toEqual([1]);
    expect(bench.machineAccesses).toBeLessThan(20);
  });

  test("a waiting poll wakes when a message's delay expires", () => {
    bench.send(QUIET, 500);
    bench.pass(499);
    bench.commit();
    expect(bench.proposals).toBe(0);
    bench.pass(1);
    bench.commit();
    expect(counts()).toEqual([1]);
  });

  test("a waiting poll wakes when a lease expires", () => {
    bench.send(QUIET);
    bench.pass(1);
    bench.commit();
    expect(counts()).toEqual([1]);
    // The visibility timeout is longer than the wait time, so a new poll is needed.
    bench.pass(WAIT_MS);
    expect(counts().filter((count) => count === 0)).toHaveLength(POLLS - 1);
    bench.poll(QUIET);
    bench.pass(DEFAULT_ATTRIBUTES.visibilityTimeoutMs - WAIT_MS);
    bench.commit();
    expect(counts().at(-1)).toBe(1);
  });

  test.each(["extend", "release"] as const)(
    "a waiting poll wakes when a lease is ended by %s",
    (kind) => {
      bench.send(QUIET);
      bench.pass(1);
      bench.commit();
      bench.endLease(kind);
      bench.pass(1);
      bench.commit();
      expect(counts()).toEqual([1, 1]);
    },
  );

  test("cancelled polls are granted nothing and cause no proposals", () => {
    for (const ticket of bench.tickets) bench.cancel(ticket);
    bench.machineAccesses = 0;
    bench.send(QUIET);
    bench.pass(1);
    bench.commit();
    expect([bench.proposals, bench.replies.length]).toEqual([0, 0]);
    bench.poll(QUIET);
    bench.commit();
    expect(counts()).toEqual([1]);
  });

  test("on shutdown, each waiting poll gets one empty response without a proposal", () => {
    bench.endAll();
    bench.endAll();
    expect(counts()).toEqual(Array.from({ length: POLLS }, () => 0));
    expect(bench.proposals).toBe(0);
  });

  test("when the queue is deleted, each waiting poll fails once without a proposal", () => {
    bench.delete(BUSY);
    bench.pass(1);
    expect(bench.replies).toEqual([]);
    bench.send(QUIET);
    bench.delete(QUIET);
    bench.pass(1);
    bench.pass(WAIT_MS);
    const gone = { kind: "outcome", outcome: { kind: "rejected", reason: "queue-deleted" } };
    expect(bench.replies).toEqual(Array.from({ length: POLLS }, () => gone));
    expect(bench.proposals).toBe(0);
  });

  test("at its deadline, each waiting poll gets one empty response without a proposal", () => {
    bench.pass(WAIT_MS - 1);
    expect(bench.replies).toHaveLength(0);
    bench.pass(1);
    bench.pass(1);
    expect(counts()).toEqual(Array.from({ length: POLLS }, () => 0));
    expect(bench.proposals).toBe(0);
  });
});
