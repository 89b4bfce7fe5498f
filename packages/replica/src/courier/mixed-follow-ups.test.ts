/** Tests lanes that have both keyed and unkeyed follow-up messages. */
import { must } from "@kqueuey/base";
import fc from "fast-check";
import { expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";
import { completeOf, jobOf } from "../../test/job-commands.ts";

interface FollowUp {
  readonly isKeyed: boolean;
  readonly slot?: string | undefined;
  readonly group?: number | undefined;
}

/** Puts the messages into one lane. The id of a message is its position, counted from 1. */
function laneOf(followUps: readonly FollowUp[]) {
  const harness = new CourierHarness();
  const [source, target] = [harness.create(1), harness.create(2)];
  harness.refreshCatalogue();
  for (const [at, { isKeyed, slot, group }] of followUps.entries()) {
    harness.send(source);
    const grant = harness.execute({ op: "receive", queue: source, limit: 1 });
    if (grant?.kind !== "granted") throw new Error("expected a grant");
    const job = jobOf("x".repeat(at + 1), {
      ...(slot !== undefined && { slot }),
      ...(group !== undefined && { groupKey: new Uint8Array(16).fill(group) }),
      ...(isKeyed && { deduplicationKey: new Uint8Array(16).fill(at + 1) }),
    });
    const complete = completeOf(grant, "", [{ ...job, target, isFifo: false }]);
    harness.group(1).append(complete, harness.nowMs);
  }
  return { harness, source, target };
}

test.each([0, 1])(
  "alternating keyed and unkeyed follow-up messages need three commands at their source (first key at %i)",
  (first) => {
    const followUps = Array.from({ length: 60 }, (_, at) => ({ isKeyed: at % 2 === first }));
    const { harness, target } = laneOf(followUps);
    const { entries } = harness.group(1);
    const before = entries.length;
    const rounds = 10;
    harness.settle({ rounds });
    expect(harness.contents(target)).toHaveLength(60);
    // Each round also appends an entry that advances the time.
    expect(entries.length - before - rounds).toBe(3);
  },
);

test("follow-up messages arrive once, and in order within a slot or group, despite failovers and lost responses", () => {
  const followUp = fc.record({
    isKeyed: fc.boolean(),
    slot: fc.constantFrom(undefined, undefined, "a", "b"),
    group: fc.constantFrom(undefined, 1, 2),
  });
  const faults = fc.array(fc.constantFrom("none", "none", "lose", "commit", "discard"));
  const property = fc.property(fc.array(followUp, { minLength: 6 }), faults, (all, schedule) => {
    const { harness, source, target } = laneOf(all);
    const arrived: number[] = [];
    // The target is emptied after each delivery, so its own rules for slots cannot hide a wrong order.
    const arrive = harness.arrive.bind(harness);
    harness.arrive = (packet, responds) => {
      arrive(packet, responds);
      // Within one delivery, a message that replaces another takes its position.
      arrived.push(...harness.contents(target).sort((one, other) => one - other));
      harness.execute({ op: "purge", queue: target });
    };
    for (const fault of schedule) {
      harness.run();
      for (const packet of harness.network.filter(({ done }) => done && fault === "lose")) {
        harness.arrive(packet, false);
        harness.timeOut(packet);
      }
      if (fault === "commit" || fault === "discard") harness.group(1).elect(fault === "commit");
      harness.settle({ rounds: 1 });
    }
    harness.settle({ rounds: 4 * all.length + 20 });
    expect(harness.contents(source)).toEqual([]);
    expect(new Set(arrived).size).toBe(arrived.length);
    for (const [at, { slot }] of all.entries()) {
      const mayBeReplaced = slot && all.slice(at + 1).some((later) => later.slot === slot);
      if (!mayBeReplaced) expect(arrived).toContain(at + 1);
    }
    for (const name of ["a", "b", 1, 2] as const) {
      const ids = arrived.filter((id) => Object.values(must(all[id - 1], "an id")).includes(name));
      expect(ids).toEqual(ids.toSorted((one, other) => one - other));
    }
  });
  fc.assert(property, { numRuns: 40, seed: 1 });
});
