/** Publishes, the lanes of subscriptions, and the delivery of copies. */
import { groupId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { sendForPartition, splitSend } from "../src/format/routing/addressing.ts";
import {
  bodyRecordsOf,
  commandVersion,
  DELIVERY,
  encodeStartMove,
  MOVED_SEQUENCE,
  NO_REQUEST_ID,
  type QueueAttributeChanges,
  queueId,
  validateCommand,
} from "../src/index.ts";
import { encodeCommand } from "./commands.ts";
import { applyEntry, entryOf } from "./driver.ts";
import { encoded, syncQueue } from "./group-commands.ts";
import { deadLettersTo, FIFO_QUEUE } from "./job-driver.ts";
import {
  discardCopies,
  publish,
  syncTopic,
  type TestPublish,
  type TestTopic,
  TOPIC,
} from "./topic-commands.ts";
import { TopicDriver } from "./topic-driver.ts";
import { deliver as deliverOf, itemsOf, recall, settle, ship } from "./transfer-commands.ts";

const { stored, noQueue, queueFull, unsuitable } = DELIVERY;
const ONE_MESSAGE = { jobs: { maxMessages: 1 } };

function setUp(queues: Record<number, QueueAttributeChanges>, topic: TestTopic = {}): TopicDriver {
  const driver = new TopicDriver({ subscriptions: [10, 20], ...topic });
  for (const [id, attributes] of Object.entries(queues))
    driver.do({ op: "create", queue: Number(id), attributes });
  return driver;
}

function times(count: number, message: TestPublish): TestPublish[] {
  return Array.from({ length: count }, () => message);
}

function subscribers(count: number): number[] {
  return Array.from({ length: count }, (_, i) => 10 + 2 * i);
}

describe("publish", () => {
  test("each match gets a copy with its own id, and a shipment has each body once", () => {
    const driver = setUp({ 10: {}, 20: {} });
    expect(driver.do(publish([{ to: [10, 20] }, { to: [] }, { to: [20] }]))).toEqual({
      kind: "sent",
      queueId: TOPIC,
      firstSequence: 1,
      count: 3,
      replayed: false,
    });
    driver.timeMs = 70;
    expect(driver.counts).toMatchObject({ published: 3, backlog: { count: 3, oldestAgeMs: 70 } });
    const deliver = driver.ship([...driver.lane(10), ...driver.lane(20)]);
    expect(bodyRecordsOf(entryOf(deliver, 0))).toHaveLength(2);
    driver.do(deliver);
    expect(driver.arrive(deliver)).toEqual([stored, stored, stored]);
    expect(driver.do({ op: "receive", queue: 20, limit: 9 })).toMatchObject({
      originQueues: [TOPIC, TOPIC],
      originSequences: [5, 6],
    });
    expect(driver.counts.subscriptions).toMatchObject([
      { id: 10, delivered: 1, filtered: 2 },
      { id: 20, delivered: 2, filtered: 1 },
    ]);
    expect([...driver.bodies.values()]).toEqual([3]);
  });

  test("a retry gets its first outcome whatever its version and matches, also from the archive", () => {
    const driver = setUp({});
    const first = driver.do(publish(times(50, { to: [10] }), { id: "a" }));
    driver.do(syncTopic({ version: 2, subscriptions: [10, 20] }));
    const retry = publish(times(50, { to: [20] }), { id: "a" });
    expect(driver.do(retry)).toEqual({ ...first, replayed: true });
    for (let second = 1; second <= 200; second++) driver.run([], second * 1_000);
    expect(driver.machine.isKnownRequest(retry)).toBe(false);
    expect(driver.machine.archivedOutcome(retry, { kind: "publish", queueId: TOPIC })).toEqual({
      ...first,
      replayed: true,
    });
    expect(driver.counts.backlog.count).toBe(50);
  });

  test("a version below that of a sync or of another publish is rejected, even without matches", () => {
    const driver = setUp({}, { version: 2 });
    const stale = { reason: "not-as-expected" };
    expect(driver.do(publish([{ to: [] }]))).toMatchObject(stale);
    driver.do(publish([{ to: [30] }], { version: 4 }));
    driver.do(syncTopic({ version: 3, subscriptions: [10, 20] }));
    expect(driver.do(publish([{ to: [10] }], { version: 3 }))).toMatchObject(stale);
    expect(driver.counts.subscriptions.map(({ id }) => id)).toEqual([10, 20, 30]);
  });

  test("a draining subscription filters nothing, and the totals outlive it", () => {
    const driver = setUp({ 10: {} });
    driver.do(publish([{ to: [10] }]));
    driver.do(syncTopic({ version: 2, subscriptions: [10, 30], draining: [10] }));
    driver.do(publish([{ to: [] }], { version: 2 }));
    driver.flush(10);
    expect(driver.counts.subscriptions).toMatchObject([{ filtered: 0 }, { filtered: 1 }]);
    driver.do(syncTopic({ version: 3 }));
    expect(driver.counts).toMatchObject({ delivered: 1, subscriptions: [] });
  });

  test.each([
    ["queue", [1, 1, 1]],
    ["messageGroup", [1, 2, 1]],
  ] as const)("a FIFO topic deduplicates within the scope %s", (scope, sequences) => {
    const driver = setUp({}, { scope });
    const batch = ["a", "b", "a"].map((group) => ({ to: [10], group, key: "k" }));
    expect(driver.do(publish(batch))).toMatchObject({ sequences, newFrom: 1 });
    expect(driver.do(publish(batch))).toMatchObject({ sequences });
    expect(driver.lane(10)).toHaveLength(new Set(sequences).size);
  });

  test("a sealed partition keeps a FIFO message group until its last copy has left", () => {
    const driver = setUp({ 10: FIFO_QUEUE, 20: {} }, { scope: "messageGroup" });
    const send = (group: string, key: string): unknown =>
      driver.do(publish([{ to: [10, 20], group, key }], { version: 2 }));
    send("a", "1");
    driver.do(syncTopic({ version: 2, scope: "messageGroup", isSealed: true }));
    driver.flush(10);
    expect(send("b", "2")).toMatchObject({ firstSequence: MOVED_SEQUENCE });
    expect(send("a", "2")).toMatchObject({ firstSequence: 4 });
    driver.flush(10, 20);
    expect(send("a", "3")).toMatchObject({ firstSequence: MOVED_SEQUENCE });
    expect(send("a", "2")).toMatchObject({ firstSequence: 4 });
  });

  test("a sealed standard partition and a topic of the other type reject a publish", () => {
    expect(setUp({}, { isSealed: true }).do(publish([{ to: [] }]))).toMatchObject({
      reason: "moved",
    });
    expect(setUp({}, { scope: "queue" }).do(publish([{ to: [] }]))).toMatchObject({
      reason: "wrong-kind",
    });
  });

  test("a publish is divided among partitions like a send", () => {
    const batch = [[10], [], [10, 20]].map((to) => ({ to, group: "g", key: "k" }));
    const parts = splitSend(publish(batch)).slice(1);
    expect(sendForPartition(publish(batch), parts, { partition: TOPIC, content: 0 })).toEqual(
      publish(batch.slice(1)),
    );
  });

  test("a publish has at most 10,000 copies in ascending order, and a large one fills its entry", () => {
    const largest = times(10, { to: subscribers(1_000) });
    expect(validateCommand(publish(largest))).toMatchObject({ operations: 4_096 });
    for (const batch of [
      [...largest, { to: [10] }],
      [{ to: [20, 10] }],
      [{ to: [10, 11] }],
      [{ to: [], key: "k" }],
      [],
    ])
      expect(validateCommand(publish(batch)).ok).toBe(false);
  });

  test("commands and statistics of queues do not reach a topic", () => {
    const driver = setUp({});
    driver.do(publish([{ to: [10] }]));
    expect(driver.do({ op: "send", queue: TOPIC, messages: [{ size: 1 }] })).toMatchObject({
      reason: "queue-not-found",
    });
    const { machine } = driver;
    expect([...machine.stats(), ...machine.loads(), ...machine.transit.sources(0)]).toEqual([]);
    expect(machine.topics.ids()).toEqual([TOPIC]);
  });
});

describe("delivery of copies", () => {
  test("the delay of the queue counts from the publish", () => {
    const driver = setUp({ 10: { delayMs: 1_000 } });
    driver.do(publish([{ to: [10] }]));
    driver.run([], 999);
    driver.flush(10);
    expect(driver.machine.available(queueId(10))).toBe(0);
    driver.run([], 1_000);
    expect(driver.machine.available(queueId(10))).toBe(1);
  });

  test("a copy never expires, and a reused deduplication id arrives twice in one shipment", () => {
    const driver = setUp({ 10: FIFO_QUEUE }, { scope: "queue" });
    driver.do(publish([{ to: [10], group: "g", key: "k" }]));
    driver.timeMs = 30 * 86_400_000;
    driver.do(publish([{ to: [10], group: "g", key: "k" }]));
    driver.flush(10);
    expect(driver.do({ op: "receive", queue: 10, limit: 9 })).toMatchObject({
      originSequences: [2, 4],
    });
  });

  test("an unsuitable copy is dead-lettered, and is dropped if it does not fit there either", () => {
    const driver = setUp({ 10: { maximumMessageBytes: 200 }, 11: { maximumMessageBytes: 300 } });
    const forms = [{ size: 201 }, { size: 200 }, { envelopeBytes: 301 }, { attributes: 11 }];
    driver.do(publish(forms.map((form) => ({ to: [10], ...form }))));
    expect(driver.flush(10)).toEqual([unsuitable, stored, unsuitable, unsuitable]);
    expect(driver.flush(11)).toEqual([stored, unsuitable, stored]);
    expect(driver.counts).toMatchObject({
      delivered: 1,
      deadLettered: 2,
      dropped: 1,
      backlog: { count: 0 },
    });
  });

  test("a refused copy waits until a recall dead-letters or drops it", () => {
    const driver = setUp({ 20: FIFO_QUEUE });
    driver.do(publish([{ to: [10, 20] }]));
    expect(driver.flush(10, 20)).toEqual([noQueue, noQueue]);
    const form = { op: "recall", reason: "forbidden", deadLetters: true } as const;
    driver.do({ items: [...driver.lane(10), ...driver.lane(10)], ...form });
    driver.do(recall(driver.lane(20)));
    expect(driver.counts.subscriptions).toMatchObject([
      { dropped: 0, backlog: { count: 1 } },
      { dropped: 1 },
    ]);
    driver.do({ items: driver.lane(11), ...form });
    expect([driver.counts.dropped, driver.bodies.size]).toEqual([2, 0]);
  });

  test("a raw dead letter keeps its subscription across checkpoints, and a redrive returns it", () => {
    const driver = setUp({ 11: {}, 30: {} });
    driver.do(publish([{ to: [10] }]));
    driver.do({ op: "recall", reason: "forbidden", deadLetters: true, items: driver.lane(10) });
    expect(driver.flush(11)).toEqual([stored]);
    const task = { requestId: NO_REQUEST_ID, queueId: queueId(11), taskId: new Uint8Array(16) };
    const start = (subscriptions: readonly number[]): Uint8Array => {
      const subscribedQueues = new Map(subscriptions.map((id) => [id, 30]));
      return encoded((writer) => encodeStartMove(writer, { subscribedQueues, ...task }));
    };
    for (const invalid of [[], [0], subscribers(4_097)])
      expect(validateCommand(start(invalid)).ok).toBe(false);
    driver.do(start(subscribers(4_096)));
    driver.timeMs = 1_000;
    expect(driver.do({ op: "receive", queue: 30, limit: 9 })).toMatchObject({
      originSequences: [2],
    });
  });

  test("a copy keeps its notification and its size through dead-letter queues and a redrive", () => {
    const remote = { deadLetter: { queueId: queueId(40), group: groupId(2), maximumReceives: 1 } };
    const driver = setUp({ 40: {}, 20: remote, 30: deadLettersTo(50, 1) });
    const fail = (queue: number): void => {
      driver.do({ op: "receive", queue, limit: 1 });
      driver.do({ op: "release", queue, leases: [[1, 1, 0]] });
    };
    driver.do(publish([{ to: [10, 20], envelopeBytes: 512 }]));
    driver.flush(20);
    fail(20);
    driver.arrive(driver.ship(driver.lane(40, 20)));
    driver.do({ op: "startMove", queue: 40, task: 1, destination: 30, perSecond: 100 });
    driver.timeMs = 200;
    fail(30);
    expect(driver.lane(50, 30)).toMatchObject([
      {
        bytes: 512,
        envelope: {
          originQueue: TOPIC,
          originSequence: 3,
          notification: { subscription: 20, distance: 2 },
        },
      },
    ]);
  });

  test("the commands of a shipment need entry version 7 above 500 items, and end at 4,096", () => {
    const commandsWith = (count: number): Uint8Array[] => {
      const ones = new Array<number>(count).fill(1);
      const items = itemsOf(1, 2, ...ones);
      return [
        ship(1, items),
        recall(items),
        settle(1, ...ones),
        deliverOf(1, ...ones.map(() => undefined)),
      ].map(encodeCommand);
    };
    expect(commandsWith(500).map(commandVersion)).toEqual([4, 4, 4, 4]);
    expect(commandsWith(501).map(commandVersion)).toEqual([7, 7, 7, 7]);
    expect(commandsWith(4_096).every((command) => validateCommand(command).ok)).toBe(true);
    expect(commandsWith(4_097).some((command) => validateCommand(command).ok)).toBe(false);
  });

  test("the copies of a removed topic still arrive", () => {
    const driver = setUp({ 10: {} }, { scope: "queue" });
    driver.do(publish([{ to: [10], group: "g", key: "k" }]));
    driver.do(syncQueue(TOPIC, 2, "deleted"));
    expect(driver.machine.transfers.remnants()).toEqual([]);
    expect(driver.flush(10)).toEqual([stored]);
    expect(driver.machine.topics.has(TOPIC)).toBe(false);
  });
});

describe("backlog limits", () => {
  const refused = { reason: "queue-full" };

  test("a waiting lane at its limit rejects a whole batch, but not duplicates or other matches", () => {
    const driver = setUp({}, { limits: "1,2", scope: "queue" });
    const message = (key: string, to: number): TestPublish => ({ to: [to], group: "g", key });
    driver.do(publish([message("1", 10), message("2", 10)]));
    expect(driver.do(publish([message("3", 20), message("4", 10)]))).toMatchObject(refused);
    expect(driver.counts.published).toBe(2);
    expect(driver.do(publish([message("3", 20), message("2", 10)]))).toMatchObject({
      sequences: [5, 2],
    });
  });

  test("a full lane overflows into its dead-letter lane, and a full dead-letter lane drops", () => {
    const driver = setUp({ 10: ONE_MESSAGE, 11: ONE_MESSAGE }, { limits: "2,2" });
    const message = { to: [10], hasDeadLetterQueue: true };
    driver.do(publish(times(2, message)));
    expect(driver.flush(10)).toEqual([stored, queueFull]);
    driver.do(publish([...times(3, message), { to: [10] }]));
    expect(driver.do(publish([message]))).toMatchObject(refused);
    expect(driver.flush(11)).toEqual([stored, queueFull]);
    driver.do(publish(times(2, message)));
    expect(driver.counts.subscriptions[0]).toMatchObject({
      isFull: true,
      dropped: 2,
      backlog: { count: 4 },
    });
    driver.do({ op: "purge", queue: 10 });
    driver.arrive(driver.ship(driver.lane(10).slice(0, 1)));
    expect(driver.machine.topics.isLaneFull(TOPIC, 10)).toBe(false);
  });

  test("the memory limit of the group stops long lanes before short ones", () => {
    const driver = setUp({}, { limits: ",,90000" });
    driver.do(publish(times(1_000, { to: [10] })));
    expect(driver.do(publish([{ to: [10] }]))).toMatchObject(refused);
    expect(driver.do(publish(times(500, { to: [20] })))).toMatchObject({ kind: "sent" });
    expect(driver.do(publish([{ to: [30] }]))).toMatchObject(refused);
  });

  test("a long full lane overflows at half of the group's memory limit, while a short one keeps its copies", () => {
    const driver = setUp({ 10: ONE_MESSAGE, 20: ONE_MESSAGE }, { limits: ",,240000" });
    driver.do(publish(times(2, { to: [10, 20] })));
    for (const lane of [10, 20]) driver.flush(lane);
    driver.do(publish(times(1_000, { to: [10] })));
    driver.do(publish([{ to: [10, 20] }]));
    expect(driver.counts.subscriptions).toMatchObject([
      { dropped: 1 },
      { isFull: true, dropped: 0 },
    ]);
  });

  test("short full lanes overflow before the group refuses publishes", () => {
    const driver = setUp({ 10: ONE_MESSAGE }, { limits: ",,8000" });
    driver.do(publish(times(8, { to: [10] })));
    driver.flush(10);
    driver.do(publish([{ to: [10, 20] }]));
    expect(driver.counts.subscriptions).toMatchObject([{ dropped: 1 }, { backlog: { count: 1 } }]);
  });

  test("a discard drops 4,096 copies at a time, and spares shipped and later ones", () => {
    const driver = setUp({});
    for (let i = 0; i < 5; i++) driver.do(publish(times(820, { to: [10] })));
    driver.ship(driver.lane(10).slice(0, 1));
    const discard = discardCopies(10, driver.counts.nextOutboxNumber - 1);
    driver.do(discard);
    expect(driver.counts.discarded).toBe(4_096);
    expect([driver.do(discard), driver.do(discard)]).toMatchObject([
      { changed: true },
      { changed: false },
    ]);
    expect(driver.counts).toMatchObject({ dropped: 4_098, backlog: { count: 2 } });
  });

  test.each([
    [10, true],
    [11, false],
  ])("at level %i, a discard sets the time of the last drop: %s", (level, isSet) => {
    const driver = setUp({});
    driver.do({ op: "raise", level });
    driver.do(publish(times(2, { to: [10] })));
    driver.do(discardCopies(10, driver.counts.nextOutboxNumber));
    expect([driver.counts.dropped, driver.counts.lastDropAtMs > 0]).toEqual([2, isSet]);
  });
});

describe("storage and restore", () => {
  test("a shared body is reported once, and its other references separately", () => {
    const driver = setUp({ 10: {}, 20: {} });
    const command = publish(times(3, { to: [10, 20, 30] }));
    driver.do(command);
    const deliver = driver.ship([30, 10, 20].flatMap((id) => driver.lane(id)));
    const reported: unknown[] = [];
    for (const [i, each] of [command, deliver].entries()) {
      applyEntry(driver.machine, 100 + i, entryOf(each, 0));
      driver.machine.drainAddedBodies((_, count, areShared) => reported.push([count, areShared]));
    }
    expect(reported).toEqual([
      [3, false],
      [6, true],
      [3, false],
      [3, true],
    ]);
  });

  test.each([1, 6, 600])("the memory estimate covers one waiting lane among %i", (fanOut) => {
    const driver = setUp({});
    const to = subscribers(fanOut);
    for (let round = 0; round < 12; round++) {
      driver.apply(entryOf(publish(times(600 / fanOut, { to })), 0));
      if (fanOut > 1) driver.run([recall(to.slice(1).flatMap((id) => driver.lane(id)))]);
    }
    const { planeBytes, bitmapBytes, objectBytes } = driver.machine.memory();
    const openPageBytes = 512 * 44;
    const [{ bytes = 0 } = {}] = driver.machine.jobs.memory();
    expect(bytes + openPageBytes).toBeGreaterThan(planeBytes + bitmapBytes + objectBytes);
    expect(bytes).toBeLessThan(2 * (planeBytes + objectBytes));
  });

  test("a packed page keeps the notifications of its messages", () => {
    const driver = setUp({ 10: deadLettersTo(50, 1) });
    driver.do(publish(times(17, { to: [10], envelopeBytes: 9 })));
    driver.flush(10);
    driver.do({ op: "receive", queue: 10, limit: 16 });
    const leases = Array.from({ length: 15 }, (_, i) => [i + 1, i + 1] as const);
    driver.do({ op: "tombstone", queue: 10, leases });
    driver.do({ op: "release", queue: 10, leases: [[16, 16, 0]] });
    expect(driver.lane(50, 10)[0]?.envelope.notification).toEqual({
      subscription: 10,
      distance: 17,
    });
  });

  test("a restore forgets a version that only a publish has brought", () => {
    const driver = setUp({});
    driver.do(publish([{ to: [10] }], { version: 2 }));
    driver.machine.markRestored("backup");
    expect(driver.do(publish([{ to: [10] }]))).toMatchObject({ kind: "sent" });
  });

  test("a restore advances a topic that was ahead of the clock by 2,000 numbers per millisecond", () => {
    const driver = setUp({});
    driver.machine.markRestored("first");
    driver.do(publish([{ to: [10, 20] }]));
    const before = driver.machine.nextSequence(TOPIC) ?? 0;
    driver.machine.markRestored("second");
    driver.run([], 1_000);
    expect(driver.machine.nextSequence(TOPIC)).toBe(before + 2_000_000);
  });
});
