/** Tests how the courier delivers follow-up messages and single retries, and how it treats full queues. */
import { groupId, must } from "@kqueuey/base";
import {
  asKeyHash,
  encodeChangeMessage,
  LEVEL_MAX,
  NO_REQUEST_ID,
  PLACE,
  placeState,
  queueId,
  sequence,
} from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import { completeOf, fifoJobOf, jobOf } from "../../test/job-commands.ts";
import { encoded, raiseOf } from "../testing/manual-log.ts";

/** Acknowledges a new message of `source` with follow-up messages, which the harness identifies by their sizes. */
function followUp(
  harness: CourierHarness,
  source: number,
  target: number,
  sizes: readonly number[],
): void {
  const isFifo = harness.homeOf(target).machine.attributes(queueId(target))?.fifo !== undefined;
  harness.send(source);
  const grant = harness.execute({ op: "receive", queue: source, limit: 1 });
  if (grant?.kind !== "granted") throw new Error("expected a grant");
  const messages = sizes.map((size) => {
    const text = "x".repeat(size);
    return { ...(isFifo ? fifoJobOf(text, 1, size) : jobOf(text)), target, isFifo };
  });
  const outcome = harness.homeOf(source).append(completeOf(grant, "", messages), harness.nowMs);
  expect(outcome).toMatchObject({ result: "completed" });
}

/** Creates a queue in group 2 that holds at most one message and is full. */
function fullQueue(harness: CourierHarness, deadLetter?: number): number {
  const queue = harness.create(2, deadLetter === undefined ? {} : { deadLetter });
  harness.execute({ op: "set", queue, attributes: { jobs: { maxMessages: 1 } } });
  harness.send(queue, "a", 200);
  return queue;
}

describe("the courier with job control", () => {
  test("follow-up messages reach a FIFO queue once and in order, despite a lost response and a failover", () => {
    const harness = new CourierHarness();
    const [source, target] = [harness.create(1), harness.create(2, { isFifo: true })];
    harness.refreshCatalogue();
    followUp(harness, source, target, [30, 10]);
    harness.run();
    harness.group(1).commit();
    harness.run();
    harness.arrive(must(harness.network[0], "a delivery"), false);
    followUp(harness, source, target, [20]);
    harness.group(1).elect(false);
    harness.settle();
    expect([harness.contents(source), harness.contents(target)]).toEqual([[], [30, 10, 20]]);
  });

  test.each([
    ["without a key", undefined],
    ["with a key", asKeyHash(new Uint8Array(16))],
  ])("a child %s that is discarded from an outbox fails its place", (_, deduplicationKey) => {
    const harness = new CourierHarness();
    const [source, target] = [harness.create(1), harness.create(2)];
    harness.refreshCatalogue();
    const home = harness.homeOf(source);
    home.append(raiseOf(LEVEL_MAX), harness.nowMs);
    harness.send(source);
    const grant = harness.execute({ op: "receive", queue: source, limit: 1 });
    if (grant?.kind !== "granted") throw new Error("expected a grant");
    const place = { group: groupId(3), queueId: queueId(9), sequence: sequence(1), index: 0 };
    const child = { target, isFifo: false, ...jobOf("x".repeat(7), { place, deduplicationKey }) };
    harness.lost.set(7, "discarded");
    home.append(completeOf(grant, "", [child]), harness.nowMs);
    harness.settle();
    const { bits } = must(home.machine.unreported.reportsFor(place.group)[0], "a report");
    expect([placeState(bits, 0), harness.contents(source)]).toEqual([PLACE.failed, []]);
  });

  test("a shipment whose settlement is pending is not delivered again after the next ship was refused", () => {
    const harness = new CourierHarness();
    const [source, target, other] = [harness.create(1), harness.create(2), harness.create(2)];
    harness.refreshCatalogue();
    followUp(harness, source, target, [10]);
    harness.run();
    harness.group(1).commit();
    harness.run();
    followUp(harness, source, other, [20]);
    harness.arrive(must(harness.network[0], "a delivery"), true);
    harness.run();
    harness.run();
    const { proposed } = harness.group(1);
    expect(proposed).toHaveLength(2);
    proposed.pop()?.pending.lost();
    harness.advance(1_000);
    harness.run();
    expect(harness.network).toHaveLength(1);
    harness.settle();
    expect([harness.contents(target), harness.contents(other)]).toEqual([[10], [20]]);
  });

  test("a follow-up message with a lost body holds back its message group until the body is found", () => {
    const harness = new CourierHarness();
    const [source, target] = [harness.create(1), harness.create(2, { isFifo: true })];
    harness.refreshCatalogue();
    harness.lost.set(20, "lost");
    followUp(harness, source, target, [10, 20, 30]);
    harness.settle();
    expect(harness.contents(target)).toEqual([10]);
    harness.lost.clear();
    harness.settle();
    expect(harness.contents(target)).toEqual([10, 20, 30]);
  });

  test("a follow-up message for a deleted queue is removed and counted", () => {
    const harness = new CourierHarness();
    const [source, target] = [harness.create(1), harness.create(2)];
    followUp(harness, source, target, [10]);
    harness.delete(target);
    harness.refreshCatalogue();
    harness.settle();
    expect(harness.contents(source)).toEqual([]);
    expect(harness.group(1).machine.jobs.events(queueId(source))).toMatchObject({
      undeliverable: 1,
    });
  });

  test("a retried dead letter returns to its source in another group, even if that is full", () => {
    const harness = new CourierHarness();
    const holder = harness.create(1);
    const source = fullQueue(harness, holder);
    harness.refreshCatalogue();
    harness.deadLetter(source);
    harness.settle();
    harness.send(source, "a", 7);
    const retry = {
      requestId: NO_REQUEST_ID,
      queueId: queueId(holder),
      action: "retry",
      message: 1,
    } as const;
    harness.group(1).append(encoded(encodeChangeMessage, retry), harness.nowMs);
    harness.settle();
    expect([harness.contents(holder), harness.contents(source)]).toEqual([[], [7, 200]]);
  });

  test("a move task ships nothing to a full queue, delays no other lane, and continues when there is room", () => {
    const harness = new CourierHarness();
    const [moved, other, target] = [harness.create(1), harness.create(1), fullQueue(harness)];
    harness.refreshCatalogue();
    harness.send(moved, "a", 50);
    harness.execute({ op: "startMove", queue: moved, task: 1, destination: target });
    harness.settle({ rounds: 200 });
    expect([harness.network, harness.contents(moved)]).toEqual([[], [50]]);
    followUp(harness, other, target, [10]);
    harness.settle({ rounds: 8, stepMs: 0 });
    expect(harness.contents(target)).toEqual([200, 10]);
    harness.execute({ op: "purge", queue: target });
    harness.settle();
    expect([harness.contents(moved), harness.contents(target)]).toEqual([[], [50]]);
  });
});
