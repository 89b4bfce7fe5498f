/** Tests the timing wheel against a simple model, and its behaviour across full rotations. */
import { groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../core.ts";
import { referenceTo, slotOf } from "../pages/page-pool.ts";
import { QueueState } from "../queue.ts";

/** Creates a wheel and the given number of slots that can be inserted into it. */
function setUp(slots: number) {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  const references: number[] = [];
  for (let first = 1; first <= slots; first += 512) {
    const page = core.pool.allocate({
      number: 1,
      queue,
      size: 512,
      firstSequence: first,
      baseSecond: 0,
    });
    core.pool.ensureLeasePlane(page);
    for (let slot = 0; slot < 512; slot++) {
      page.append(1, 16, { sizeClass: 1, second: 0 });
      references.push(referenceTo(page, slot));
    }
  }
  const insert = (reference: number, deadline: number): void => {
    core.pool.pageOf(reference).setVisibleAt(slotOf(reference), deadline);
    core.wheel.insert(reference, deadline);
  };
  return { wheel: core.wheel, references, insert };
}

describe("the timing wheel", () => {
  it.each([1, 2, 3, 4, 5, 6])(
    "the wheel returns deadlines in the same order as a sorted list (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      const { wheel, references, insert } = setUp(2_048);
      const held = new Map<number, number>();
      let now = random.between(0, 100_000);
      const steps = [1, 20, 1_023, 1_024, 5_000, 70_000, 43_200_000];
      const spans = [...steps, 4_000_000_000];
      for (let step = 0; step < 4_000; step++) {
        const reference = random.pick(references);
        const deadline = held.get(reference);
        if (deadline !== undefined && random.chance(1, 2)) {
          wheel.remove(reference, deadline);
          held.delete(reference);
        } else if (deadline === undefined) {
          const next = now + random.between(1, random.pick(spans));
          insert(reference, next);
          held.set(reference, next);
        }
        if (random.chance(1, 4)) now += random.between(0, random.pick(steps));
        // Sometimes leave due slots in the wheel, like an entry that runs out of steps.
        for (let round = 0; round < 50; round++) {
          const due = wheel.due(now);
          const least = Math.min(...held.values());
          expect(due).toBe(least <= now ? least : -1);
          if (due < 0 || random.chance(1, 20)) break;
          const found: number[] = [];
          wheel.collect(due, found);
          const expected = [...held].filter(([, at]) => at === due).map(([r]) => r);
          expected.sort((a, b) => a - b);
          if (wheel.isArranged(due)) expect(found).toEqual(expected);
          expect(found.sort((a, b) => a - b)).toEqual(expected);
          if (random.chance(1, 4)) {
            wheel.arrange(due, found);
            const few: number[] = [];
            wheel.collect(due, few, 2);
            expect(few).toEqual(expected.slice(0, 2));
            break;
          }
          for (const r of found) {
            wheel.remove(r, due);
            held.delete(r);
          }
        }
        const bound = wheel.nextDeadline();
        if (held.size === 0) expect(bound).toBeUndefined();
        else expect(bound).toBeLessThanOrEqual(Math.min(...held.values()));
        expect(wheel.size).toBe(held.size);
      }
    },
  );

  it("nextDeadline is exact as long as no slot is removed early", () => {
    const { wheel, references, insert } = setUp(512);
    const [one = 0, two = 0, three = 0] = references;
    // A restored machine starts at its own cluster time, far from zero.
    const now = 1_000_000_000_000;
    wheel.start(now);
    insert(one, now + 60_000_900);
    expect(wheel.nextDeadline()).toBe(now + 60_000_900);
    insert(two, now + 3_000);
    insert(three, now + 2_900);
    expect(wheel.nextDeadline()).toBe(now + 2_900);
    expect(wheel.due(now + 2_899)).toBe(-1);
    for (const [reference, after] of [
      [three, 2_900],
      [two, 3_000],
      [one, 60_000_900],
    ] as const) {
      expect(wheel.nextDeadline()).toBe(now + after);
      expect(wheel.due(now + 60_000_900)).toBe(now + after);
      wheel.remove(reference, now + after);
    }
    // One rotation later, in the same bucket as the earliest deadlines.
    const again = now + 65_536 * 1_024 + 3_048;
    insert(two, again);
    expect(wheel.nextDeadline()).toBe(again);
  });

  it("the wheel takes 396 KiB regardless of its contents", () => {
    const { wheel, references, insert } = setUp(512);
    references.forEach((reference, i) => {
      insert(reference, i * 1_000);
    });
    expect(wheel.bytes).toBe(1_024 * 4 + 65_536 * 6 + (1_024 + 65_536) / 8);
  });

  it("nextDeadline moves on when the earliest bucket becomes empty", () => {
    const { wheel, references, insert } = setUp(512);
    const [one = 0, two = 0] = references;
    insert(one, 5_000);
    insert(two, 50_000);
    wheel.remove(one, 5_000);
    expect(wheel.nextDeadline()).toBe(50_000);
  });

  // One rotation takes 18.6 hours.
  it("nextDeadline is exact for a deadline more than one rotation away", () => {
    const { wheel, references, insert } = setUp(512);
    const [one = 0] = references;
    insert(one, 100_000_000);
    expect(wheel.nextDeadline()).toBe(100_000_000);
  });

  it("nextDeadline is not in the past after the wheel was idle for a full rotation", () => {
    const { wheel, references, insert } = setUp(512);
    const [one = 0, two = 0] = references;
    expect(wheel.due(100_000_000)).toBe(-1);
    insert(one, 100_005_000);
    insert(two, 100_050_000);
    wheel.remove(one, 100_005_000);
    expect(wheel.nextDeadline()).toBe(100_050_000);
  });
});
