/**
 * Tests applying log entries: determinism, malformed input, timestamps, the hash that detects divergence between
 * replicas, and the work limit per entry.
 */

import { groupId, incarnation, LEVEL_MAX, logIndex, nodeId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { leasesOf, QueueMachine, queueId } from "../src/index.ts";
import { encodeCommand, type TestCommand, type TestLease } from "./commands.ts";
import {
  checkpoint,
  Driver,
  driverAtLevel,
  encodeEntry,
  newMachine,
  restored,
  type UnitStore,
} from "./driver.ts";
import { filled, send } from "./fixtures.ts";

function sendFifo(group: string): TestCommand {
  return { op: "sendFifo", queue: 2, messages: [{ size: 0, group, deduplicationId: "1" }] };
}

function receiveUpTo(limit: number): TestCommand {
  return { op: "receive", queue: 1, limit };
}

function settle(op: "tombstone" | "extend" | "release", lease: TestLease): TestCommand {
  return { op, queue: 1, leases: [lease] };
}

describe("applying an entry", () => {
  it("retries lead to the same state whether or not their outcomes are requested", () => {
    const entries: readonly (readonly TestCommand[])[] = [
      [{ op: "create", queue: 1, attributes: {} }],
      [{ ...send(1, 1), id: "sent" }],
      [{ op: "receive", queue: 1, limit: 1, id: "received" }],
      [{ op: "receive", queue: 1, limit: 1, id: "received" }],
      [{ op: "tombstone", queue: 1, leases: [[1, 1]], id: "settled" }],
      [{ op: "delete", queue: 1, id: "deleted" }],
      [{ op: "receive", queue: 1, limit: 1, id: "received" }],
      [{ op: "tombstone", queue: 1, leases: [[1, 1]], id: "settled" }],
      [{ ...send(1, 1), id: "sent" }],
      [{ op: "receive", queue: 1, limit: 1, id: "deleted" }],
    ];
    const [withSink, withoutSink] = [0, 1].map(() => newMachine());
    entries.forEach((commands, at) => {
      const data = encodeEntry(commands, 1_000 + at);
      withSink?.apply(logIndex(at + 1), data, { outcome: () => undefined });
      withoutSink?.apply(logIndex(at + 1), data, undefined);
      expect(withoutSink?.chainHash).toBe(withSink?.chainHash);
      expect(withoutSink?.stateHash()).toBe(withSink?.stateHash());
    });
  });

  it("a follower that builds no outcomes reaches the same state as the leader", () => {
    const leader = filled(10);
    const follower = newMachine();
    const entries = [
      encodeEntry([{ op: "create", queue: 1, attributes: {} }], 1_000),
      encodeEntry([send(1, 10)], 1_000),
      encodeEntry([{ op: "receive", queue: 1, limit: 4, id: "r" }], 1_500),
      encodeEntry([{ op: "receive", queue: 1, limit: 4, id: "r" }], 1_600),
      encodeEntry(
        [
          {
            op: "tombstone",
            queue: 1,
            leases: [
              [1, 1],
              [9, 9],
            ],
            id: "t",
          },
        ],
        1_700,
      ),
    ];
    entries.forEach((data, i) => {
      follower.apply(logIndex(i + 1), data, undefined);
      if (i >= 2) leader.apply(data);
    });
    expect(follower.chainHash).toBe(leader.machine.chainHash);
    expect(follower.stateHash()).toBe(leader.machine.stateHash());
  });

  it("raiseLevel raises the feature level from 1 once, and the level is checkpointed", () => {
    const driver = driverAtLevel(1);
    expect(driver.machine.level).toBe(1);
    const raise: readonly TestCommand[] = [{ op: "raise", level: 2 }];
    expect(driver.run(raise, 1_000)).toMatchObject([{ changed: true }]);
    expect(driver.run(raise)).toMatchObject([{ changed: false }]);
    expect(driver.machine.level).toBe(2);
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    expect(restored(store).level).toBe(2);
  });

  it("a malformed command and all later commands of its entry are rejected", () => {
    const driver = filled(1);
    const data = encodeEntry([send(1, 1), { op: "purge", queue: 1 }, send(1, 1)], 2_000);
    const purge = data.indexOf(10, 16 + 5 + 1 + 6 + 2 + 4 + 33);
    data[purge] = 200;
    expect(driver.apply(data)).toMatchObject([
      { kind: "sent" },
      { reason: "malformed" },
      { reason: "malformed" },
    ]);
    expect(driver.machine.available(queueId(1))).toBe(2);
    expect(driver.machine.chainHash).toBe("c9629af89731a3e4");
  });

  it("queueChanges increases when a queue is created, updated or deleted, but not for message traffic", () => {
    const driver = new Driver();
    const grows = (command: TestCommand): boolean => {
      const before = driver.machine.queueChanges;
      driver.run([command], 1_000);
      return driver.machine.queueChanges > before;
    };
    const changing: readonly TestCommand[] = [
      { op: "create", queue: 1, attributes: {} },
      { op: "confirm", queue: 1 },
      { op: "set", queue: 1, attributes: { delayMs: 5 } },
      { op: "mark", queue: 1 },
      { op: "delete", queue: 1 },
    ];
    driver.run([{ op: "reserve", name: "q" }], 1_000);
    expect(changing.map(grows)).toEqual(changing.map(() => true));
    expect(grows({ op: "create", queue: 2, attributes: {} })).toBe(true);
    const others: readonly TestCommand[] = [
      send(2, 1),
      { op: "receive", queue: 2, limit: 1 },
      { op: "purge", queue: 2 },
    ];
    expect(others.map(grows)).toEqual([false, false, false]);
  });

  it("leasesOf decodes the leases of a command with any type of request id", () => {
    for (const id of [undefined, "request"]) {
      const leases: readonly TestLease[] = [
        [1, 2],
        [2 ** 40, 2 ** 41],
      ];
      expect(leasesOf(encodeCommand({ op: "undelivered", queue: 1, leases, id }))).toEqual({
        sequences: Float64Array.of(1, 2 ** 40),
        tokens: Float64Array.of(2, 2 ** 41),
      });
    }
  });

  it("applying an entry of an unknown version throws", () => {
    const driver = filled(1);
    const data = encodeEntry([], 2_000);
    data[0] = LEVEL_MAX + 2;
    expect(() => driver.apply(data)).toThrow(/version/);
  });

  it("an entry with an out-of-range timestamp is applied at the previous cluster time", () => {
    const driver = filled(1);
    driver.run([], 5_000);
    const data = encodeEntry([{ op: "receive", queue: 1, limit: 1 }], 2 ** 47);
    expect(driver.apply(data)).toMatchObject([{ kind: "granted", count: 1, nowMs: 5_000 }]);
    expect(driver.machine.now).toBe(5_000);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });

  it("entries can be skipped or applied without collecting outcomes, but only in index order", () => {
    const driver = filled(5);
    const quiet = new QueueMachine({
      group: driver.machine.catalogueEntry(queueId(1))?.group ?? (0 as never),
    });
    quiet.skip(logIndex(3));
    expect(quiet.appliedIndex).toBe(3);
    quiet.apply(
      logIndex(4),
      encodeEntry([{ op: "create", queue: 1, attributes: {} }], 5),
      undefined,
    );
    expect(quiet.describe(queueId(1))?.name).toBe("q1");
    expect(() => quiet.skip(logIndex(4))).toThrow(/order/);
  });

  it("the most recently recorded match indexes of the members are kept in the state and checkpointed", () => {
    const driver = filled(1);
    const vector = [{ node: nodeId(3), incarnation: incarnation(1), boot: 2, match: logIndex(9) }];
    driver.apply(encodeEntry([], 2_000, vector));
    expect(driver.machine.matchVector).toEqual(vector);
    driver.apply(encodeEntry([], 2_000));
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    expect(restored(store).matchVector).toEqual(vector);
  });

  it.each<[string, TestCommand, TestCommand]>([
    ["the delay of a send", send(1, 1, { delayMs: 5 }), send(1, 1, { delayMs: 6 })],
    [
      "the message group in a standard queue",
      send(1, 1, { group: "a" }),
      send(1, 1, { group: "b" }),
    ],
    ["the message group in a FIFO queue", sendFifo("a"), sendFifo("b")],
    ["the number of messages sent", send(1, 1), send(1, 2)],
    ["the number of messages received", receiveUpTo(1), receiveUpTo(2)],
    ["which message is acknowledged", settle("tombstone", [1, 1]), settle("tombstone", [2, 2])],
    ["the duration of an extension", settle("extend", [1, 1, 5]), settle("extend", [1, 1, 6])],
    ["the delay of a release", settle("release", [1, 1, 5]), settle("release", [1, 1, 6])],
  ])("the running hash of state transitions depends on %s", (_, a, b) => {
    const hashes = [a, b].map((command) => {
      const driver = new Driver();
      const fifo = {
        fifo: { deduplicationScope: "queue", contentBasedDeduplication: false } as const,
      };
      driver.run([
        { op: "create", queue: 1, attributes: {} },
        { op: "create", queue: 2, attributes: fifo },
        send(1, 4),
        receiveUpTo(2),
      ]);
      const outcomes = driver.run([command]);
      expect(outcomes).not.toContainEqual(expect.objectContaining({ kind: "rejected" }));
      return driver.machine.chainHash;
    });
    expect(new Set(hashes).size).toBe(2);
  });

  it("apply returns the number of message operations", () => {
    const machine = new QueueMachine({ group: groupId(0) });
    const create: TestCommand = { op: "create", queue: 1, attributes: {} };
    machine.apply(logIndex(1), encodeEntry([create], 1_000), undefined);
    expect(machine.queueChanges).toBe(1);
    const work = [send(1, 3), send(1, 1), { op: "receive", queue: 1, limit: 10 }] as const;
    expect(machine.apply(logIndex(2), encodeEntry(work, 1_000), undefined)).toBe(14);
    expect(machine.queueChanges).toBe(1);
  });

  it.each<[string, { readonly delayMs?: number }]>([
    ["whose delay has ended", { delayMs: 60_000 }],
    ["past their retention period", {}],
  ])("one entry processes 1,024 messages %s and leaves the rest to the next", (_, rest) => {
    const isPending = [1_024, 1_025].map((count) => {
      const driver = new Driver();
      driver.run([{ op: "create", queue: 1, attributes: { retentionMs: 60_000 } }]);
      driver.run([send(1, 1_000, rest), send(1, count - 1_000, rest)]);
      driver.run([], rest.delayMs ?? 61_000);
      const first = driver.machine.pending();
      driver.run([]);
      return [first, driver.machine.pending()];
    });
    expect(isPending).toEqual([
      [false, false],
      [true, false],
    ]);
  });
});
