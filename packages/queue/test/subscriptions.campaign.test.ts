/** Tests the topics and subscriptions of group 0. Every step also checks that an incremental checkpoint loads. */
import { ByteWriter, clusterTime, groupId, logIndex, must, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import {
  EntryBuilder,
  encodeConfirmSync,
  encodeMarkDeleting,
  encodePartitionQueue,
  encodePurgeQueue,
  NO_REQUEST_ID,
  QueueMachine,
  queueId,
  SUBSCRIPTION_LIMITS,
} from "../src/index.ts";
import { SubscriptionTable } from "../src/state/catalogue/subscription-table.ts";
import { UnitTracker } from "../src/state/units/units.ts";
import { encodeCommand } from "./commands.ts";
import {
  archiveCounts,
  createTopic,
  deleteTopic,
  forgetSubscriptions,
  putSubscription,
  removeSubscription,
  reserveTopic,
} from "./subscriptions.ts";
import { publish, syncTopic } from "./topic-commands.ts";

const ORDERS = { requestId: NO_REQUEST_ID, queueId: queueId(1) };

function entryOf(commands: readonly Uint8Array[]): Uint8Array {
  const builder = new EntryBuilder();
  for (const command of commands) builder.append(command, 1);
  return builder.finish({ clusterTimeMs: clusterTime(1), wallTimeMs: wallTime(1) });
}

/** Group 0 with the topic `orders`, whose id is 1. */
class Metadata {
  machine = new QueueMachine({ group: groupId(0) });
  readonly #units = new Map<number, Uint8Array>();

  constructor() {
    this.apply(
      encodeCommand({ op: "raise", level: 6 }),
      reserveTopic("orders"),
      createTopic(1, "orders"),
    );
    this.confirm();
  }

  /** Applies one entry, and continues from a checkpoint. Returns the last outcome in a word. */
  apply(...commands: readonly Uint8Array[]): string {
    let word = "";
    this.machine.apply(logIndex(this.machine.appliedIndex + 1), entryOf(commands), {
      outcome: (_, outcome) => {
        if (outcome.kind === "done") word = outcome.changed ? "changed" : "unchanged";
        else word = outcome.kind === "rejected" ? outcome.reason : outcome.kind;
      },
    });
    this.#reload();
    return word;
  }

  run<T>(encode: (writer: ByteWriter, command: T) => void, command: T): string {
    const writer = new ByteWriter();
    encode(writer, command);
    return this.apply(writer.take());
  }

  /** Confirms every change, as the reconciler would. */
  confirm(): void {
    for (;;) {
      const { remoteQueues } = this.machine;
      const [id] = [...remoteQueues.unconfirmed.values()].flatMap((ids) => [...ids]);
      if (id === undefined) return;
      this.run(encodeConfirmSync, must(remoteQueues.syncCommand(id), "a command"));
    }
  }

  #reload(): void {
    const before = this.machine;
    before.beginCheckpoint("changed");
    const { units, removed } = before.nextCheckpointUnits(Number.POSITIVE_INFINITY);
    before.endCheckpoint(true);
    for (const key of removed) this.#units.delete(key);
    for (const { key, bytes } of units) this.#units.set(key, bytes);
    this.machine = new QueueMachine({ group: groupId(0) });
    const errors = [...this.#units].flatMap(
      ([key, bytes]) => this.machine.loadUnit(key, bytes) ?? [],
    );
    expect([errors, this.machine.finishLoad()]).toEqual([[], undefined]);
    expect(this.machine.stateHash()).toBe(before.stateHash());
  }
}

test("a checkpoint keeps the id of the first topic", () => {
  const metadata = new Metadata();
  metadata.apply(reserveTopic("later"), deleteTopic(1));
  expect(metadata.machine.transfers.firstTopicId).toBe(1);
});

test("a subscription keeps its two lanes, and is replaced only from its current version", () => {
  const group = new Metadata();
  expect(group.apply(putSubscription(1))).toBe("changed");
  expect(group.apply(putSubscription(1))).toBe("not-as-expected");
  expect(group.apply(putSubscription(1, { deadLetterQueue: "dead" }, 2))).toBe("changed");
  expect(group.apply(putSubscription(1, {}, 2))).toBe("not-as-expected");
  const { subscriptions } = group.machine;
  expect([1, 2, 3, 4].map((id) => subscriptions.lane(id)?.queue)).toEqual([
    undefined,
    "billing",
    "dead",
    undefined,
  ]);
  expect(subscriptions.topic("orders")).toBe(subscriptions.topicById(ORDERS.queueId));
  expect(subscriptions.topic("orders")).toMatchObject({ version: 3, confirmed: 1 });
});

test("a removed subscription frees its queue at once, and is forgotten only after the confirmation", () => {
  const group = new Metadata();
  expect(group.apply(putSubscription(1), removeSubscription(1, 2), putSubscription(1))).toBe(
    "changed",
  );
  const synced = () => group.machine.remoteQueues.syncCommand(ORDERS.queueId)?.queue;
  expect(group.apply(forgetSubscriptions(1, 2, 4))).toBe("unchanged");
  expect(synced()).toMatchObject({ subscriptions: [2, 4], draining: [2] });
  group.confirm();
  group.apply(forgetSubscriptions(1, 2, 4));
  expect(synced()).toMatchObject({ subscriptions: [4], draining: [] });
});

test("a deleted topic's name is free after the confirmation, and the topic stays until it has drained", () => {
  const group = new Metadata();
  expect(group.apply(putSubscription(1), deleteTopic(1), reserveTopic("orders"))).toBe(
    "wrong-state",
  );
  expect(group.apply(putSubscription(1, { queue: "late" }))).toBe("queue-not-found");
  group.confirm();
  expect(group.apply(reserveTopic("orders"))).toBe("reserved");
  expect(group.apply(forgetSubscriptions(1))).toBe("unchanged");
  expect(group.machine.subscriptions.lane(2)?.topic).toMatchObject({
    name: "orders",
    isDeleted: true,
  });
  group.apply(forgetSubscriptions(1, 2));
  group.confirm();
  expect(group.machine.catalogueEntry(ORDERS.queueId)).toBeUndefined();
});

test("a topic cannot be purged or deleted like a queue, and its name is checked", () => {
  const group = new Metadata();
  expect(group.run(encodePurgeQueue, ORDERS)).toBe("wrong-kind");
  expect(group.run(encodeMarkDeleting, ORDERS)).toBe("wrong-kind");
  expect(group.apply(reserveTopic("#orders#1"))).toBe("wrong-kind");
  expect(group.apply(reserveTopic("local", 0))).toBe("wrong-group");
  expect(group.apply(reserveTopic("x".repeat(256)))).toBe("reserved");
  expect(group.apply(reserveTopic("x".repeat(257)))).toBe("malformed");
});

test("a partition's counters are archived once, and only after it is sealed", () => {
  const group = new Metadata();
  const archive = archiveCounts(1, { published: 5 }, { id: 2, dropped: 1 }, { id: 99 });
  expect(group.apply(putSubscription(1), archive)).toBe("unchanged");
  const change = { count: 2, narrowsDeduplication: false, candidates: [groupId(1)] };
  group.run(encodePartitionQueue, { ...ORDERS, ...change });
  group.confirm();
  group.apply(archive, archive);
  expect(group.machine.subscriptions.topic("orders")?.archive).toMatchObject({
    partitions: [1],
    rows: [{ published: 5 }, { id: 2, dropped: 1 }],
  });
});

test("a data group that has a publish with a later version does not agree with group 0", () => {
  const group = new Metadata();
  const data = new QueueMachine({ group: groupId(1) });
  data.apply(
    logIndex(1),
    entryOf([encodeCommand({ op: "raise", level: 6 }), syncTopic({})]),
    undefined,
  );
  expect(group.machine.queueMismatch(data)).toBeUndefined();
  data.apply(logIndex(2), entryOf([publish([{ to: [2] }], { version: 2 })]), undefined);
  expect(group.machine.queueMismatch(data)).toBe("#orders");
});

test("a topic at its limit of filters refuses another one, but may change one that it has", () => {
  const group = new Metadata();
  const filtered = (at: number, version = 0) =>
    putSubscription(1, { queue: `q${at}`, filter: "{}" }, version);
  expect(group.apply(...Array.from({ length: 200 }, (_, at) => filtered(at)))).toBe("changed");
  expect(group.apply(filtered(200))).toBe("limit-reached");
  expect(group.apply(filtered(0, 2))).toBe("changed");
  expect(group.apply(removeSubscription(1, 2), filtered(200))).toBe("changed");
});

test.each([
  ["perTopic", 1_000, {}, 1],
  ["recordsPerTopic", 2_000, { isDraining: true }, 1],
  ["filters", 10_000, { filter: "{}" }, 100],
  ["bytes", 255, { filter: " ".repeat(SUBSCRIPTION_LIMITS.filterBytes) }, 100],
])(
  "the limit %s admits %i subscriptions, and another after a removal",
  (limit, count, fields, topics) => {
    const group = new Metadata();
    group.apply(putSubscription(1));
    const base = { ...must(group.machine.subscriptions.lane(2), "a lane").subscription, ...fields };
    const table = new SubscriptionTable(new UnitTracker());
    for (let id = 1; id <= count; id++)
      table.put({ ...base, id: queueId(id), topicId: queueId(1 + (id % topics)), queue: `q${id}` });
    expect(table.exceededLimit(1, base)).toBe(limit);
    table.remove(queueId(1));
    expect(table.exceededLimit(1, base)).toBeUndefined();
  },
);
