/** Tests when the delivery barrier ends a wait. */
import { expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import { deliveryBarrierDefaults } from "../../test/default-deps.ts";
import type { EngineReply } from "../api/engine-request.ts";
import { type AwaitedMessages, DeliveryBarrier, WAITING_BYTES_MAX } from "./delivery-barrier.ts";
import { STALLED_AFTER_MS, WAIT_MS_MAX, type WaitEnd } from "./reply-waits.ts";
import { SHIPMENT_BYTES_MAX } from "./shipment-plan.ts";

class BarrierBench extends CourierHarness {
  readonly target = this.create(2);
  readonly source = this.create(1, { deadLetter: this.target });
  readonly ends: WaitEnd[] = [];
  readonly barrier = new DeliveryBarrier({
    ...deliveryBarrierDefaults(() => this.group(1).machine),
    nowMs: () => this.nowMs,
  });

  /** Adds dead letters that are so large that each needs its own shipment. */
  addDeadLetters(count: number): void {
    this.refreshCatalogue();
    for (let at = 0; at < count; at++) {
      this.send(this.source, "a", SHIPMENT_BYTES_MAX / 2 + 1);
      this.deadLetter(this.source);
    }
  }

  /** Starts a move task, and runs until it has learned of room and put its only message in the outbox. */
  startMove(): void {
    this.refreshCatalogue();
    this.send(this.source);
    this.execute({ op: "startMove", queue: this.source, task: 1, destination: this.target });
    this.advance(1_000);
    this.settle({ rounds: 1, stepMs: 1_000 });
  }

  wait(options: Partial<AwaitedMessages> = {}): boolean {
    const awaited = { queue: this.source, scope: "in-transit", ...options } as const;
    return this.barrier.wait(awaited, (end) => this.ends.push(end));
  }

  /** Completes one shipment, and returns the ends of all waits so far. */
  ship(afterMs = 0): readonly WaitEnd[] {
    this.advance(afterMs);
    this.settle({ rounds: 3, stepMs: 0 });
    this.barrier.run();
    return this.ends;
  }
}

test("a reply does not wait for messages that enter the outbox later", () => {
  const bench = new BarrierBench();
  bench.addDeadLetters(1);
  bench.wait();
  bench.addDeadLetters(1);
  expect(bench.ship()).toEqual(["delivered"]);
  expect(bench.barrier.isClear(bench.source)).toBe(false);
});

test("a reply waits for a backlog while it advances, up to the longest wait", () => {
  const bench = new BarrierBench();
  bench.addDeadLetters(4);
  bench.wait();
  expect(bench.ship(STALLED_AFTER_MS)).toEqual([]);
  expect(bench.ship(WAIT_MS_MAX - STALLED_AFTER_MS - 1)).toEqual([]);
  expect(bench.ship(1)).toEqual(["undelivered"]);
});

test("a reply does not wait if its bodies exceed the memory limit", () => {
  const bench = new BarrierBench();
  bench.addDeadLetters(1);
  expect([bench.wait({ bytes: WAITING_BYTES_MAX }), bench.wait({ bytes: 1 })]).toEqual([
    true,
    false,
  ]);
  bench.ship();
  bench.addDeadLetters(1);
  expect(bench.wait({ bytes: 1 })).toBe(true);
});

test("a wait for a deleted target ends even if the clock stands still", () => {
  const bench = new BarrierBench();
  bench.delete(bench.target);
  bench.addDeadLetters(1);
  expect(bench.wait()).toBe(true);
  bench.barrier.run();
  expect(bench.ship()).toHaveLength(1);
});

test("a cancellation is not confirmed while a shipped message of its task may still arrive", () => {
  const bench = new BarrierBench();
  const replies: EngineReply[] = [];
  const confirmation = { kind: "tasks", tasks: [] } as const;
  const ticket = { reply: (reply: EngineReply) => replies.push(reply) };
  bench.startMove();
  bench.group(1).run();
  bench.group(1).commit();
  bench.execute({ op: "cancelMove", queue: bench.source, task: 1 });
  bench.barrier.replyToCancellation(ticket, confirmation, bench.source);
  bench.advance(STALLED_AFTER_MS);
  bench.barrier.run();
  bench.ship();
  bench.barrier.replyToCancellation(ticket, confirmation, bench.source);
  expect(replies).toMatchObject([{ code: "UNAVAILABLE" }, confirmation]);
});

test("only the cancellation of a move task waits for the task's messages", () => {
  const bench = new BarrierBench();
  bench.startMove();
  expect([bench.wait(), bench.wait({ scope: "outbox" })]).toEqual([false, true]);
  expect(bench.ship()).toEqual(["delivered", "delivered"]);
});
