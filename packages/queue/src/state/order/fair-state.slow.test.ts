/**
 * Tests the heaps that order the tenants (message groups) of a fair queue against a simple model, and the thresholds
 * for noisy groups.
 */

import { groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { joinTenant, noisyTenants } from "../../apply/order/fair.ts";
import { queueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { DEFAULT_ATTRIBUTES } from "../../format/queues/attributes.ts";
import { viewFairness } from "../../views/queues/queue-view.ts";
import { Core } from "../core.ts";
import { STATE } from "../pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import { type QueuePage, QueueState } from "../queue.ts";
import { FairState } from "./fair-state.ts";

interface Message {
  readonly page: QueuePage;
  readonly position: number;
  readonly reference: number;
  readonly tenant: number;
  isReady: boolean;
  wasReceived: boolean;
}

function keyOf(tenant: number): Key {
  return new Uint32Array([tenant, 1, 2, 3]);
}

/** Creates a queue with messages of several groups, none of which is ready. */
function setUp(groups: number, count: number) {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  const fair = new FairState(core, queue.id);
  queue.fair = fair;
  const messages: Message[] = [];
  for (let from = 0; from < count; from += 64) {
    const start = { number: 1, queue, size: 64, firstSequence: 1 + from, baseSecond: 0 };
    const page = core.pool.allocate(start);
    for (let i = 0; i < 64; i++) {
      const position = page.append(1, 1, { sizeClass: 1, second: 0 });
      joinTenant(core, page, position, keyOf(i % groups));
      const tenant = page.group(position);
      const reference = referenceTo(page, position);
      messages.push({ page, position, reference, tenant, isReady: false, wasReceived: false });
    }
  }
  return { core, queue, fair, messages };
}

/** Toggles whether a message is ready. */
function toggleReady(fair: FairState, message: Message, wasReceived: boolean): void {
  const { page, position, reference, tenant } = message;
  if (!message.isReady) {
    message.wasReceived = wasReceived;
    page.setState(position, wasReceived ? STATE.redelivered : STATE.fresh);
  }
  fair.changeReady(tenant, reference, "normal", message.isReady ? -1 : 1);
  message.isReady = !message.isReady;
}

describe("FairState", () => {
  it.each([1, 2, 3])(
    "the tenant heaps match a model under random changes and exclusions (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      const { fair, messages } = setUp(7, 192);
      const tenants = [1, 2, 3, 4, 5, 6, 7];
      const inFlight = new Map(tenants.map((tenant) => [tenant, 0]));
      let excluded: number[] = [];
      for (let step = 0; step < 1_500; step++) {
        toggleReady(fair, random.pick(messages), random.chance(1, 3));
        const tenant = random.pick(tenants);
        const held = inFlight.get(tenant) ?? 0;
        const by = held > 0 && random.chance(1, 2) ? -1 : 1;
        fair.changeInFlight(tenant, by);
        inFlight.set(tenant, held + by);
        if (random.chance(1, 6)) {
          excluded = tenants.filter(() => random.chance(1, 3));
          fair.exclude(excluded);
        }
        const ready = messages.filter(({ isReady }) => isReady);
        const inOrder = [
          ...ready.filter((each) => each.wasReceived),
          ...ready.filter((each) => !each.wasReceived),
        ];
        const firstOf = (some: readonly number[]): number =>
          inOrder.find((each) => some.includes(each.tenant))?.reference ?? NO_REFERENCE;
        const least = random.between(1, 9);
        const own = ready.filter((each) => each.tenant === tenant);
        expect([
          fair.level("normal")?.firstOfAll(),
          fair.level("normal")?.first(tenant),
          fair.ready(tenant),
          ...fair.busiest((count) => count >= least).sort((a, b) => a - b),
        ]).toEqual([
          firstOf(tenants.filter((each) => !excluded.includes(each))),
          firstOf([tenant]),
          own.length,
          ...tenants.filter((each) => (inFlight.get(each) ?? 0) >= least),
        ]);
      }
    },
  );

  it("an excluded tenant can be removed before its exclusion ends", () => {
    const { fair, messages } = setUp(64, 64);
    const [message] = messages;
    if (message === undefined) throw new Error("no message");
    toggleReady(fair, message, false);
    fair.exclude([message.tenant]);
    toggleReady(fair, message, false);
    for (const { tenant } of messages) fair.tenants.release(tenant);
    fair.exclude([]);
    expect(fair.level("normal")?.firstOfAll()).toBe(NO_REFERENCE);
  });

  it("tenants take 104 bytes and one bit each, allocated in chunks of 256", () => {
    const fair = new FairState(new Core(groupId(0)), 1);
    const before = fair.bytes;
    fair.tenants.open(keyOf(1));
    expect(fair.bytes).toBe(before + 256 * 104 + 256 / 8);
  });

  it("a message of a new group stays ungrouped when all group numbers are in use", () => {
    const { core, fair, messages } = setUp(1, 64);
    const [message] = messages;
    if (message === undefined) throw new Error("no message");
    const { page, position, tenant } = message;
    Object.defineProperty(fair.tenants, "count", { value: FIFO_GROUPS_MAX });
    page.setGroup(position, 0);
    joinTenant(core, page, position, keyOf(99));
    expect(page.group(position)).toBe(0);
    joinTenant(core, page, position, keyOf(0));
    expect(page.group(position)).toBe(tenant);
  });
});

describe("noisy groups", () => {
  it.each<[string, number, number, { min: number; percent: number } | undefined, boolean]>([
    ["30 of 299 in-flight messages", 30, 299, undefined, true],
    ["exactly 10 % of the in-flight messages", 30, 300, undefined, false],
    ["only 29 in-flight messages", 29, 29, undefined, false],
    ["enough to meet custom thresholds", 3, 5, { min: 3, percent: 59 }, true],
    ["less than a custom minimum count", 3, 3, { min: 4, percent: 59 }, false],
    ["no more than a custom percentage", 3, 5, { min: 3, percent: 60 }, false],
  ])("a group that holds %s is noisy only if it meets both thresholds", (_, ...row) => {
    const [inFlight, all, settings, isNoisy] = row;
    const { core, queue, fair, messages } = setUp(2, 64);
    const [noisy, quiet] = messages;
    if (noisy === undefined || quiet === undefined) throw new Error("no messages");
    const fairness = settings && { inFlightMin: settings.min, inFlightPercent: settings.percent };
    queue.attributes = { ...DEFAULT_ATTRIBUTES, fairness };
    for (let i = 0; i < inFlight; i++) fair.changeInFlight(noisy.tenant, 1);
    queue.inFlight = all;
    toggleReady(fair, noisy, false);
    toggleReady(fair, quiet, false);
    queue.available = 2;
    expect(noisyTenants(core, queue)).toEqual(isNoisy ? [noisy.tenant] : []);
    expect(viewFairness(core, queue)).toEqual(
      isNoisy ? { noisyGroups: 1, availableQuiet: 1 } : { noisyGroups: 0, availableQuiet: 2 },
    );
  });

  it("a queue without message groups has no noisy groups", () => {
    const queue = new QueueState(queueId(1));
    queue.available = 3;
    expect(viewFairness(new Core(groupId(0)), queue)).toEqual({
      noisyGroups: 0,
      availableQuiet: 3,
    });
  });
});
