/** Tests the courier's decisions: where it ships, what it holds back, and when it retries. */
import { must } from "@kqueuey/base";
import { PARTITIONED, type Partition, queueId } from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import { failure } from "../api/engine-request.ts";
import { SHIPMENT_BYTES_MAX } from "./shipment-plan.ts";

/** Creates a queue in group 1 whose dead-letter queue is in group 2. */
function setUp(isFifo = false): { harness: CourierHarness; source: number; target: number } {
  const harness = new CourierHarness();
  const target = harness.create(2, { isFifo });
  const source = harness.create(1, { isFifo, deadLetter: target });
  return { harness, source, target };
}

/** Sends one message per message group name, dead-letters all of them, and returns their ids. */
function deadLetters(harness: CourierHarness, source: number, groups: string): number[] {
  const ids = [...groups].map((group) => harness.send(source, group));
  harness.deadLetter(source);
  return ids;
}

describe("the courier", () => {
  test("a dead letter arrives without any time passing", () => {
    const { harness, source, target } = setUp();
    harness.refreshCatalogue();
    for (const count of [1, 2]) {
      deadLetters(harness, source, "a");
      harness.settle({ rounds: 4, stepMs: 0 });
      expect([harness.contents(source), harness.contents(target).length]).toEqual([[], count]);
    }
  });

  test("a message that a sealed partition has refused is resent as soon as group 0 shows the seal", () => {
    const { harness, source, target } = setUp();
    harness.refreshCatalogue();
    const { id: group } = harness.homeOf(target);
    const common = { group, index: 0, count: 1, firstNumber: 1, awaited: 0, confirmed: 0 };
    const { transfers } = harness.catalogueCopy;
    vi.spyOn(transfers, "locate").mockReturnValue(PARTITIONED);
    const showOldPartitionAs = (stage: Partition["stage"]): void => {
      // The group has no queue 99, so it responds as a sealed partition does.
      const partitions: Partition[] = [
        { ...common, queueId: queueId(99), generation: 0, stage },
        { ...common, queueId: queueId(target), generation: 1, stage: "open" },
      ];
      vi.spyOn(transfers, "target").mockReturnValue({ isFifo: false, partitions });
    };
    showOldPartitionAs("sealing");
    const ids = deadLetters(harness, source, "a");
    harness.settle({ stepMs: 0 });
    expect([harness.network.length, harness.contents(target)]).toEqual([1, []]);
    showOldPartitionAs("sealed");
    harness.settle({ stepMs: 0 });
    expect(harness.contents(target)).toEqual(ids);
  });

  test("a lane is stalled while its target is unreachable, but not while that target is full", () => {
    const { harness, source, target } = setUp();
    const isStalled = (): boolean => harness.group(1).isStalled(source, target);
    harness.refreshCatalogue();
    deadLetters(harness, source, "a");
    harness.settle({ rounds: 10, down: 2 });
    expect(isStalled()).toBe(false);
    harness.settle({ down: 2 });
    expect(isStalled()).toBe(true);
    harness.advance(5_000);
    harness.run();
    harness.network.at(-1)?.done?.(failure("STORAGE_FULL", "the disk is full"));
    harness.run();
    expect(isStalled()).toBe(false);
  });

  test("a copy of group 0 that does not have the target yet makes the message wait", () => {
    const { harness, source, target } = setUp();
    const ids = deadLetters(harness, source, "a");
    // The copy first lacks the queue, and then has only its reservation until the creation is confirmed.
    for (let entries = 0; entries < 4; entries++) {
      harness.settle();
      expect(harness.group(1).machine.describe(queueId(source))?.outbox).toBe(1);
      expect(harness.network).toEqual([]);
      harness.refreshCatalogue(1);
    }
    harness.settle();
    expect(harness.contents(target)).toEqual(ids);
  });

  test.each([true, false])(
    "a dead letter for a deleted queue returns once (the copy of group 0 has the deletion: %s)",
    (isKnown) => {
      const { harness, source, target } = setUp();
      harness.refreshCatalogue();
      harness.delete(target);
      if (isKnown) harness.refreshCatalogue();
      for (let round = 0; round < 2; round++) {
        deadLetters(harness, source, "a");
        harness.settle();
        // The target's refusal is not final until the catalogue confirms it, because a drained partition refuses too.
        if (round === 0)
          expect(harness.group(1).machine.available(queueId(source))).toBe(isKnown ? 1 : 0);
        harness.refreshCatalogue();
        harness.settle();
      }
      expect(harness.group(1).machine.available(queueId(source))).toBe(2);
      expect(harness.network.length > 0).toBe(!isKnown);
    },
  );

  test("a shipment whose response is lost is not taken back after the target is deleted and the leader changes", () => {
    const { harness, source, target } = setUp();
    harness.refreshCatalogue();
    deadLetters(harness, source, "a");
    harness.settle({ rounds: 2, down: 2 });
    harness.arrive(must(harness.network[0], "a delivery"), false);
    harness.group(1).elect(false);
    harness.delete(target);
    harness.refreshCatalogue();
    harness.settle();
    expect(harness.contents(source)).toEqual([]);
  });

  test("a delivery that is applied after its call has timed out is stored once", () => {
    const { harness, source, target } = setUp();
    harness.refreshCatalogue();
    const ids = deadLetters(harness, source, "a");
    harness.settle({ rounds: 4, down: 2 });
    harness.arrive(must(harness.network[0], "a delivery"), false);
    harness.settle();
    expect(harness.contents(target)).toEqual(ids);
  });

  test("an unavailable group is retried at intervals, and does not delay a queue's messages for another group", () => {
    const { harness, source, target } = setUp();
    const other = harness.create(3);
    harness.refreshCatalogue();
    const first = deadLetters(harness, source, "aa");
    const deadLetter = { queueId: queueId(other), group: harness.group(3).id, maximumReceives: 9 };
    harness.execute({ op: "set", queue: source, attributes: { deadLetter } });
    const second = deadLetters(harness, source, "a");
    harness.settle({ rounds: 20, down: 2 });
    expect([harness.contents(source), harness.contents(other)]).toEqual([first, second]);
    expect(harness.network.filter(({ to }) => to === 2).length).toBe(6);
    harness.settle();
    expect(harness.contents(target)).toEqual(first);
  });

  test.each([true, false])(
    "a lost body holds back only its FIFO message group until it is found (known before shipping: %s)",
    (isKnown) => {
      const { harness, source, target } = setUp(true);
      harness.refreshCatalogue();
      deadLetters(harness, source, "aab");
      if (!isKnown) harness.settle({ rounds: 1 });
      harness.lost.set(1, "lost");
      harness.settle();
      expect([harness.contents(target), harness.network.length]).toEqual([[3], 1]);
      harness.lost.clear();
      harness.settle();
      expect(harness.contents(target)).toEqual([3, 1, 2]);
    },
  );

  test("a lost message that an operator discards is deleted, and its message group continues", () => {
    const { harness, source, target } = setUp(true);
    harness.refreshCatalogue();
    deadLetters(harness, source, "aa");
    harness.lost.set(1, "discarded");
    harness.settle();
    expect([harness.contents(source), harness.contents(target)]).toEqual([[], [2]]);
  });

  test("a shipment has at most 500 messages, and a long lane leaves room for a short one", () => {
    const { harness, source, target } = setUp();
    const other = harness.create(1, { deadLetter: target });
    harness.refreshCatalogue();
    deadLetters(harness, source, "a".repeat(900));
    const [last] = deadLetters(harness, other, "a");
    harness.settle({ rounds: 2 });
    expect(harness.contents(target)).toContain(last);
    const before = harness.contents(target).length;
    harness.settle({ rounds: 4 });
    expect(harness.contents(target)).toHaveLength(before + 500);
  });

  test("a message above the size limit of a shipment travels alone", () => {
    const { harness, source, target } = setUp();
    harness.refreshCatalogue();
    harness.send(source, "a", SHIPMENT_BYTES_MAX + 1);
    deadLetters(harness, source, "a");
    harness.settle();
    expect([harness.contents(target).length, harness.network.length]).toEqual([2, 2]);
  });
});
