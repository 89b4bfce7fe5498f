/** Tests the tenant heaps of a fair queue against a simple model, and the thresholds for noisy groups. */
import { groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { DEFAULT_ATTRIBUTES } from "../commands/attributes.ts";
import { Core } from "../core.ts";
import { queueId } from "../ids.ts";
import { FIFO_GROUPS_MAX } from "../limits.ts";
import { PLACE } from "../pages/page.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import { type QueuePage, QueueState } from "../queue.ts";
import type { Key } from "../remembered/key-index.ts";
import { joinTenant, noisyTenants, viewFairness } from "./fair.ts";
import { FairState } from "./fair-state.ts";

interface Message {
  readonly page: QueuePage;
  readonly slot: number;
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
      const slot = page.append(1, 1, { sizeClass: 1, second: 0 });
      joinTenant(core, page, slot, keyOf(i % groups));
      const tenant = page.group(slot);
      const reference = referenceTo(page, slot);
      messages.push({ page, slot, reference, tenant, isReady: false, wasReceived: false });
    }
  }
  return { core, queue, fair, messages };
}

/** Toggles whether a message is ready. */
function turn(fair: FairState, message: Message, wasReceived: boolean): void {
  const { page, slot, reference, tenant } = message;
  if (!message.isReady) {
    message.wasReceived = wasReceived;
    page.setPlace(slot, wasReceived ? PLACE.redelivered : PLACE.fresh);
  }
  fair.change(tenant, reference, message.isReady ? -1 : 1);
  message.isReady = !message.isReady;
}

describe("the groups of a standard queue", () => {
  it.each([1, 2, 3])("are in order by their first messages, some put aside (seed %i)", (seed) => {
    const random = new Prng(seed);
    const { fair, messages } = setUp(7, 192);
    const tenants = [1, 2, 3, 4, 5, 6, 7];
    const inFlight = new Map(tenants.map((tenant) => [tenant, 0]));
    let aside: number[] = [];
    for (let step = 0; step < 1_500; step++) {
      turn(fair, random.pick(messages), random.chance(1, 3));
      const tenant = random.pick(tenants);
      const held = inFlight.get(tenant) ?? 0;
      const by = held > 0 && random.chance(1, 2) ? -1 : 1;
      fair.changeInFlight(tenant, by);
      inFlight.set(tenant, held + by);
      if (random.chance(1, 6)) {
        aside = tenants.filter(() => random.chance(1, 3));
        fair.putAside(aside);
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
        fair.firstOfAll(),
        fair.first(tenant),
        fair.ready(tenant),
        ...fair.busiest((count) => count >= least).sort((a, b) => a - b),
      ]).toEqual([
        firstOf(tenants.filter((each) => !aside.includes(each))),
        firstOf([tenant]),
        own.length,
        ...tenants.filter((each) => (inFlight.get(each) ?? 0) >= least),
      ]);
    }
  });

  it("may lose one that is put aside", () => {
    const { fair, messages } = setUp(64, 64);
    const [message] = messages;
    if (message === undefined) throw new Error("no message");
    turn(fair, message, false);
    fair.putAside([message.tenant]);
    turn(fair, message, false);
    for (const { tenant } of messages) fair.tenants.letGo(tenant);
    fair.putAside([]);
    expect(fair.firstOfAll()).toBe(NO_REFERENCE);
  });

  it("weigh 88 bytes each and a bit, by the 256", () => {
    const fair = new FairState(new Core(groupId(0)), 1);
    const before = fair.bytes;
    fair.tenants.open(keyOf(1));
    expect(fair.bytes).toBe(before + 256 * 88 + 256 / 8);
  });

  it("are no more than there are numbers: a message past them is of none", () => {
    const { core, fair, messages } = setUp(1, 64);
    const [message] = messages;
    if (message === undefined) throw new Error("no message");
    const { page, slot, tenant } = message;
    Object.defineProperty(fair.tenants, "count", { value: FIFO_GROUPS_MAX });
    page.setGroup(slot, 0);
    joinTenant(core, page, slot, keyOf(99));
    expect(page.group(slot)).toBe(0);
    joinTenant(core, page, slot, keyOf(0));
    expect(page.group(slot)).toBe(tenant);
  });
});

describe("a noisy group", () => {
  it.each<[string, number, number, { min: number; percent: number } | undefined, boolean]>([
    ["30 messages in flight of 299", 30, 299, undefined, true],
    ["just 10 %", 30, 300, undefined, false],
    ["29 messages in flight", 29, 29, undefined, false],
    ["what the queue's settings ask for", 3, 5, { min: 3, percent: 59 }, true],
    ["fewer than they ask for", 3, 3, { min: 4, percent: 59 }, false],
    ["a smaller share than they ask for", 3, 5, { min: 3, percent: 60 }, false],
  ])("has %s", (_, inFlight, all, settings, isNoisy) => {
    const { queue, fair, messages } = setUp(2, 64);
    const [noisy, quiet] = messages;
    if (noisy === undefined || quiet === undefined) throw new Error("no messages");
    const fairness = settings && { inFlightMin: settings.min, inFlightPercent: settings.percent };
    queue.attributes = { ...DEFAULT_ATTRIBUTES, fairness };
    for (let i = 0; i < inFlight; i++) fair.changeInFlight(noisy.tenant, 1);
    queue.inFlight = all;
    turn(fair, noisy, false);
    turn(fair, quiet, false);
    queue.available = 2;
    expect(noisyTenants(queue)).toEqual(isNoisy ? [noisy.tenant] : []);
    expect(viewFairness(queue)).toEqual(
      isNoisy ? { noisyGroups: 1, availableQuiet: 1 } : { noisyGroups: 0, availableQuiet: 2 },
    );
  });

  it("is in no queue without groups", () => {
    const queue = new QueueState(queueId(1));
    queue.available = 3;
    expect(viewFairness(queue)).toEqual({ noisyGroups: 0, availableQuiet: 3 });
  });
});
