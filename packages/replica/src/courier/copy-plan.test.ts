/** Tests which copies a shipment takes, and how the state machine applies the ranges of a `ship`. */
import { must } from "@kqueuey/base";
import {
  commandLevel,
  commandSpec,
  encodeRaiseLevel,
  encodeShip,
  type LaneRange,
  LEVEL_MIN,
  NO_REQUEST_ID,
  SHIPMENT_ITEMS_MAX,
  validateCommand,
} from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import {
  publish,
  syncTopic,
  type TestPublish,
  TOPIC,
  TOPIC_GROUP,
} from "../../../queue/test/topic-commands.ts";
import { CourierHarness } from "../../test/courier-harness.ts";
import { encoded } from "../testing/manual-log.ts";
import { type CandidateLane, type CopyPlan, planCopies } from "./copy-plan.ts";
import { SHIPMENT_BYTES_MAX } from "./shipment-plan.ts";

const LANES = [2, 4, 6];

class PlanBench extends CourierHarness {
  readonly log = this.group(1);

  constructor(scope?: "queue") {
    super();
    this.log.append(encoded(encodeRaiseLevel, { requestId: NO_REQUEST_ID, level: LEVEL_MIN }), 0);
    this.log.append(syncTopic({ subscriptions: LANES, scope }), 0);
  }

  publish(count: number, message: TestPublish): void {
    this.log.append(publish(Array.from({ length: count }, () => message)), 0);
  }

  plan(changes: Partial<CandidateLane> = {}, expectedBytes = 0): CopyPlan {
    const copiesMax = SHIPMENT_ITEMS_MAX;
    const defaults = {
      departing: [],
      expected: 0,
      copiesMax,
      isReady: undefined,
      partitioning: undefined,
    };
    return planCopies(
      this.log.machine.transfers,
      LANES.map((target) => ({ lane: { source: TOPIC, target }, ...defaults, ...changes })),
      { turn: 0, copiesMax, statusOf: (body) => this.lost.get(this.log.idAt(body)) ?? "intact" },
      expectedBytes,
    );
  }

  counts(...args: Parameters<PlanBench["plan"]>): number[] {
    return this.plan(...args).ranges.map(({ count }) => count);
  }
}

/** Encodes a `ship` with a run for each of the first lanes. */
function shipOf(counts: readonly number[], group = TOPIC_GROUP): Uint8Array {
  const ranges = counts.map(
    (count, at): LaneRange => ({ queue: TOPIC, target: must(LANES[at], "a lane"), count }),
  );
  return encoded(encodeShip, { group, number: 1, items: [], ranges });
}

describe("a plan", () => {
  test("takes the new copies of healthy lanes before it fills up with a backlog", () => {
    const bench = new PlanBench();
    for (let batch = 0; batch < 5; batch++) bench.publish(1_000, { to: [2] });
    bench.publish(10, { to: LANES });
    expect(bench.counts()).toEqual([SHIPMENT_ITEMS_MAX - 20, 10, 10]);
  });

  test("takes all copies of a body that fills the shipment", () => {
    const bench = new PlanBench();
    bench.publish(2, { to: LANES, size: SHIPMENT_BYTES_MAX });
    expect(bench.counts()).toEqual([1, 1, 1]);
  });

  test("takes the copies of proposed publishes only if all of them fit", () => {
    const bench = new PlanBench();
    bench.publish(1, { to: [2] });
    expect(bench.counts({ expected: 1_365 })).toEqual([1_366, 1_365, 1_365]);
    expect(bench.counts({ expected: 1_366 })).toEqual([1]);
    expect(bench.counts({ expected: 1 }, SHIPMENT_BYTES_MAX)).toEqual([1]);
  });

  test("passes shipped copies only if the proposed results remove all of them", () => {
    const bench = new PlanBench();
    bench.publish(5, { to: [2] });
    bench.log.append(shipOf([2]), 0);
    const departing = bench.log.machine.transfers
      .items(TOPIC_GROUP)
      .map(({ sequence }) => sequence);
    expect(bench.counts({ departing })).toEqual([3]);
    expect(bench.counts({ departing: departing.slice(0, 1) })).toEqual([]);
  });

  test("holds back the FIFO group of a lost body, and reports a discarded one", () => {
    const bench = new PlanBench("queue");
    for (const [at, group] of ["a", "a", "b", "c"].entries())
      bench.publish(1, { to: [2], group, key: `${at}`, size: at + 1 });
    bench.lost.set(1, "lost").set(4, "discarded");
    expect(bench.plan()).toMatchObject({
      ranges: [],
      items: [{ sequence: 6 }],
      discarded: [{ sequence: 8 }],
    });
  });
});

describe("a run", () => {
  test("ends with its lane, and takes nothing behind a shipped copy", () => {
    const bench = new PlanBench();
    bench.publish(3, { to: [2, 4] });
    bench.log.append(shipOf([1, 9, 9]), 0);
    const { transfers } = bench.log.machine;
    expect(transfers.items(TOPIC_GROUP).map(({ target }) => target)).toEqual([2, 4, 4, 4]);
    expect(bench.log.append(shipOf([3], bench.log.id), 0)).toMatchObject({ changed: false });
  });

  test("needs feature level 6", () => {
    const command = shipOf([1]);
    expect(commandLevel(commandSpec(command), command)).toBe(6);
  });

  test("is invalid if it is empty or exceeds the size of a shipment", () => {
    const commands = [[], [0, 1], [4_095, 1], [4_095, 2]].map((counts) => shipOf(counts));
    expect(commands.map((command) => validateCommand(command).ok)).toEqual([
      false,
      false,
      true,
      false,
    ]);
  });
});
