/** Tests that a restored machine behaves like the original, and that the loader rejects invalid checkpoints. */

import { groupId, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import {
  checkpoint,
  Driver,
  driverAtLevel,
  restore,
  restored,
  type UnitStore,
} from "../../../test/driver.ts";
import { arriving, deliver, itemsOf, settle, ship } from "../../../test/transfer-commands.ts";
import { ID_END, queueId } from "../../format/ids.ts";
import { LEVEL_MAX } from "../../format/limits.ts";
import { QueueMachine } from "../../machine.ts";
import { UNIT_KIND, unitKey } from "../../state/units/units.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const HEADER = 0;

function storeOf(driver: Driver): UnitStore {
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  return store;
}

/** Returns a checkpoint of feature level 1, to whose layout the byte offsets in these tests refer. */
function stateOf(...entries: readonly (readonly TestCommand[])[]): UnitStore {
  const driver = driverAtLevel(1);
  for (const commands of entries) driver.run(commands, driver.timeMs + 1);
  return storeOf(driver);
}

/** Restores a copy of the driver's machine at the same log position, and returns it with its units. */
function copyOf(driver: Driver): { readonly copy: Driver; readonly store: UnitStore } {
  const store = storeOf(driver);
  const copy = new Driver();
  copy.replace(restored(store));
  copy.index = driver.index;
  copy.timeMs = driver.timeMs;
  return { copy, store };
}

/** Creates a machine that has every kind of unit. */
function busyDriver(): Driver {
  const driver = new Driver();
  const deadLetter = { queueId: queueId(99), group: groupId(7), maximumReceives: 1 };
  const first: readonly TestCommand[] = [
    { op: "init", secret: 3 },
    { op: "reserve", name: "orders" },
    { op: "create", queue: 1, attributes: { visibilityTimeoutMs: 10_000, deadLetter } },
    { op: "create", queue: 2, attributes: { fifo: FIFO } },
    { op: "create", queue: 3, attributes: {} },
    { op: "create", queue: 4, attributes: {} },
    { op: "delete", queue: 4 },
  ];
  driver.run(first, 1_000);
  const messages = ["a", "a", "b"].map((group, i) => ({ size: 1, group, deduplicationId: `${i}` }));
  const second: readonly TestCommand[] = [
    { op: "send", queue: 1, messages: Array(4).fill({ size: 1 }), id: "a" },
    { op: "sendFifo", queue: 2, messages },
    {
      op: "send",
      queue: 3,
      messages: [{ size: 1, group: "a" }, { size: 1 }, { size: 9, group: "b" }],
    },
    {
      op: "send",
      queue: 3,
      messages: [{ size: 1, delayMs: 20_000 }],
      id: "delayed",
    },
    { op: "receive", queue: 1, limit: 2 },
    { op: "receive", queue: 1, limit: 1, visibilityMs: 5_000 },
    { op: "receive", queue: 2, limit: 1, attempt: "t" },
  ];
  driver.run(second, 2_000);
  const [granted = {}] = driver.run([{ op: "receive", queue: 3, limit: 1 }]);
  const [sequence] = granted["sequences"] as number[];
  driver.run([{ op: "fail", queue: 3, leases: [[must(sequence, "a message"), 1, 0]] }]);
  driver.run([
    { op: "startMove", queue: 3, task: 7, destination: 1, perSecond: 1 },
    deliver(1, arriving(3, { originSequence: 8, receiveCount: 2, ageMs: 5_000 })),
  ]);
  driver.run([], 7_000);
  driver.run([ship(1, itemsOf(1, 99, 3, 1))], 12_000);
  return driver;
}

const LATER: readonly (readonly [number, readonly TestCommand[]])[] = [
  [
    12_500,
    [
      { op: "send", queue: 1, messages: Array(4).fill({ size: 1 }), id: "a" },
      { op: "send", queue: 3, messages: [{ size: 1 }], id: "delayed" },
      ...[settle(1, 2, 0), deliver(1, undefined)],
      { op: "receive", queue: 2, limit: 9, attempt: "t" },
      { op: "receive", queue: 1, limit: 1 },
      { op: "receive", queue: 3, limit: 2 },
    ],
  ],
  [23_000, [{ op: "receive", queue: 3, limit: 9 }]],
  [60_000, [{ op: "mark", queue: 1 }]],
  [
    120_000,
    [
      { op: "forget", queue: 1 },
      { op: "receive", queue: 2, limit: 9 },
    ],
  ],
  [400_000, [{ op: "purge", queue: 2 }]],
  [
    400_001,
    [
      { op: "purge", queue: 1 },
      { op: "delete", queue: 3 },
    ],
  ],
];

describe("a restored machine", () => {
  test("a restored machine produces the same outcomes and checkpoints as the original", () => {
    const driver = busyDriver();
    const order = [...driver.machine.transfers.messages({ source: 1, target: 99 })].map(
      ({ sequence }) => sequence,
    );
    expect(order, "the outbox is not in sequence order").toEqual([3, 1, 2]);
    const { copy, store } = copyOf(driver);
    expect(copy.machine.nextDue()).toBe(driver.machine.nextDue());
    for (const [timeMs, commands] of LATER) {
      expect(copy.run(commands, timeMs)).toEqual(driver.run(commands, timeMs));
      expect(copy.machine.chainHash).toBe(driver.machine.chainHash);
      expect(copy.machine.checkInvariants()).toBeUndefined();
      checkpoint(copy.machine, store, { mode: "changed" });
      expect(store).toEqual(storeOf(driver));
    }
  });

  test("a restored machine records deletions in its next checkpoint, and its pages use no more memory than the original's", () => {
    const { copy, store } = copyOf(busyDriver());
    copy.run([
      { op: "mark", queue: 1 },
      { op: "forget", queue: 1 },
      ...[1, 2, 3].map((queue) => ({ op: "delete", queue }) as const),
    ]);
    checkpoint(copy.machine, store, { mode: "changed" });
    expect(store).toEqual(storeOf(copy));
    const driver = new Driver();
    driver.run([
      { op: "create", queue: 1, attributes: {} },
      { op: "send", queue: 1, messages: [{ size: 1 }] },
    ]);
    const planes = [driver, copyOf(driver).copy].map(({ machine }) => machine.memory().planeBytes);
    expect(planes).toEqual([16 * 24, 16 * 24]);
  });

  test("the restored state does not depend on the order of the units", () => {
    const driver = busyDriver();
    driver.run([{ op: "send", queue: 1, messages: Array(600).fill({ size: 1 }), id: "b" }], 70_000);
    driver.run([{ op: "send", queue: 1, messages: [{ size: 1 }], id: "c" }]);
    const machine = restored(new Map([...storeOf(driver)].reverse()));
    expect(machine.stateHash()).toBe(driver.machine.stateHash());
  });

  test("a restored machine processes overdue deadlines and enforces retention", () => {
    const driver = new Driver();
    const late = Array(550).fill({ size: 1, delayMs: 10 });
    driver.run([
      { op: "create", queue: 1, attributes: { retentionMs: 60_000 } },
      { op: "send", queue: 1, messages: late },
      { op: "send", queue: 1, messages: late },
    ]);
    driver.run([], 5_000);
    expect(driver.machine.pending(), "more deadlines than one entry processes").toBe(true);
    const { copy } = copyOf(driver);
    const available = (): number[] =>
      [driver, copy].map(({ machine }) => machine.available(queueId(1)));
    for (const each of [driver, copy]) each.run([], 5_001);
    expect(available()).toEqual([1_100, 1_100]);
    const again = copyOf(driver).copy;
    for (let step = 0; step < 3; step++) again.run([], 62_000);
    expect(again.machine.available(queueId(1))).toBe(0);
  });

  test("a restored machine has the original's cluster secret, feature level and recorded match indexes", () => {
    const none = copyOf(driverAtLevel(1)).copy.machine;
    expect([none.secret, none.level, none.matchVector]).toEqual([undefined, 1, undefined]);
    const { machine } = copyOf(busyDriver()).copy;
    expect([machine.secret, machine.level]).toEqual([new Uint8Array(32).fill(3), LEVEL_MAX]);
  });
});

type Change = (bytes: readonly number[]) => readonly number[] | undefined;

function put(at: number, ...values: readonly number[]): Change {
  return (bytes) => [...bytes.slice(0, at), ...values, ...bytes.slice(at + values.length)];
}
const removeUnit: Change = () => undefined;
const truncate: Change = (bytes) => bytes.slice(0, -1);
const appendByte: Change = (bytes) => [...bytes, 0];

/** Changes or removes one unit and returns the loader's error message, or "loaded" on success. */
function loadResult(store: UnitStore, key: number, change: Change): string {
  const copy = new Map(store);
  const bytes = change([...must(store.get(key), "a unit")]);
  if (bytes === undefined) copy.delete(key);
  else copy.set(key, Uint8Array.from(bytes));
  const machine = restore(copy);
  return typeof machine === "string" ? machine : "loaded";
}

function expectLoadResults(
  store: UnitStore,
  key: number,
  changes: readonly (readonly [Change, string])[],
): void {
  const found = changes.map(([change]) => loadResult(store, key, change));
  expect(found).toEqual(changes.map(([, text]) => text));
}

function keyOf(store: UnitStore, kind: keyof typeof UNIT_KIND): number {
  return must(
    [...store.keys()].find((key) => key % 8 === UNIT_KIND[kind]),
    `a ${kind} unit`,
  );
}

describe("invalid checkpoints", () => {
  const plain = stateOf([
    { op: "create", queue: 1, attributes: {} },
    { op: "send", queue: 1, messages: [{ size: 1 }, { size: 1 }] },
  ]);

  test("a missing, malformed or out-of-range header is rejected", () => {
    const malformed = "the header unit is missing or malformed";
    const store = stateOf([
      { op: "init", secret: 1 },
      { op: "raise", level: 2 },
      { op: "create", queue: 5, attributes: {} },
      { op: "delete", queue: 5 },
    ]);
    // The count and the ids of the recently deleted queues follow the secret.
    const deleted = 112;
    const withDeleted =
      (count: number): Change =>
      (bytes) => [
        ...bytes.slice(0, deleted),
        count & 0xff,
        count >>> 8,
        ...new Uint8Array(count * 6),
        ...bytes.slice(deleted + 8),
      ];
    expectLoadResults(store, HEADER, [
      [removeUnit, malformed],
      [truncate, malformed],
      [appendByte, malformed],
      [put(0, 3), malformed],
      [put(1, 1), malformed],
      // The boundaries of the applied index and of cluster time.
      [put(3, 0xfe, 0xff, 0xff, 0xff, 0xff), "loaded"],
      [put(3, 0xff, 0xff, 0xff, 0xff, 0xff), malformed],
      [put(11, 0xff, 0xff, 0xff, 0xff, 0xf7), "loaded"],
      [put(11, 0, 0, 0, 0, 0xf8), malformed],
      [put(31, 0), malformed],
      [put(39, 0), malformed],
      [put(71, 0), malformed],
      // A truncated secret, whose remaining bytes would parse as empty fields.
      [(bytes) => [1, ...bytes.slice(1, 79), 1, 0, 0, 0], malformed],
      [withDeleted(1_024), "loaded"],
      [withDeleted(1_025), malformed],
      [(bytes) => [...bytes.slice(0, -1), 1], malformed],
      [(bytes) => [...bytes.slice(0, -1), 3], malformed],
    ]);
  });

  test("a malformed page is rejected", () => {
    const key = keyOf(plain, "page");
    const malformed = `unit ${key} is malformed`;
    // The layout is: version, queue, first sequence, base, size, used, live, then a position and its words per message.
    const [size, used, position] = [19, 21, 25];
    const [flags, next, second] = [position + 6, position + 18, position + 26];
    expectLoadResults(plain, key, [
      [truncate, malformed],
      [appendByte, malformed],
      [(bytes) => bytes.slice(0, 5), malformed],
      [put(0, 4), malformed],
      [put(0, 3), malformed],
      [put(1, 9), "a page belongs to a missing queue"],
      [put(7, 0), malformed],
      [put(7, 2), "a page includes unassigned sequence numbers"],
      [put(size, 8), malformed],
      [put(size, 24), malformed],
      [put(size, 0, 2), "loaded"],
      [put(size, 0, 4), malformed],
      [put(used, 16), "a page includes unassigned sequence numbers"],
      [put(used, 17), malformed],
      [put(second, 2), malformed],
      [put(second, 0), malformed],
      // States that are invalid or require a lease, and flags that are unknown or valid only in FIFO queues.
      ...[0, 4, 5, 6, 7, 2 | 32, 2 | 128].map((value) => [put(flags, value), malformed] as const),
      [put(next, 1), malformed],
    ]);
  });

  test("a malformed page is rejected when it arrives before its queue", () => {
    const key = keyOf(plain, "page");
    expect(loadResult(new Map([...plain].reverse()), key, put(0, 4))).toBe(
      "a page unit is malformed",
    );
  });

  test("a page is rejected if it stores a receive count below 63 in the overflow field", () => {
    const store = stateOf([
      { op: "create", queue: 1, attributes: {} },
      { op: "send", queue: 1, messages: [{ size: 1 }] },
      ...Array(63).fill({ op: "receive", queue: 1, limit: 1, visibilityMs: 0 }),
    ]);
    const key = keyOf(store, "page");
    // The overflow count is the last field of the unit.
    const counted =
      (count: number): Change =>
      (bytes) => [...bytes.slice(0, -4), count, 0, 0, 0];
    expectLoadResults(store, key, [
      [counted(62), `unit ${key} is malformed`],
      [counted(63), "loaded"],
      [counted(64), "loaded"],
    ]);
  });

  test("a page with an empty or oversized failure reason is rejected", () => {
    const store = stateOf(
      [
        { op: "create", queue: 1, attributes: {} },
        { op: "send", queue: 1, messages: [{ size: 1 }] },
        { op: "receive", queue: 1, limit: 1 },
      ],
      [{ op: "fail", queue: 1, leases: [[1, 1, 0]] }],
    );
    const key = keyOf(store, "page");
    const malformed = `unit ${key} is malformed`;
    const reason = "a time-out".length + 1;
    const withReason =
      (length: number): Change =>
      (bytes) => [
        ...bytes.slice(0, -reason),
        ...(length < 128 ? [length] : [(length & 127) | 128, length >>> 7]),
        ...new Uint8Array(length).fill(97),
      ];
    expectLoadResults(store, key, [
      [put(0, 2), malformed],
      [withReason(0), malformed],
      [withReason(1), "loaded"],
      [withReason(256), "loaded"],
      [withReason(257), malformed],
    ]);
  });

  test("overlapping pages are rejected", () => {
    const store = stateOf([
      { op: "create", queue: 1, attributes: {} },
      { op: "send", queue: 1, messages: Array(600).fill({ size: 1 }) },
    ]);
    const [, second = 0] = [...store.keys()]
      .filter((key) => key % 8 === UNIT_KIND.page)
      .sort((a, b) => a - b);
    const first = must(store.get(second), "a page")[7] ?? 0;
    expect(loadResult(store, second, put(7, first - 1))).toBe("two pages overlap");
  });

  test("a missing or malformed message group is rejected", () => {
    const fifo = stateOf([
      { op: "create", queue: 1, attributes: { fifo: FIFO } },
      { op: "sendFifo", queue: 1, messages: [{ size: 1, group: "a", deduplicationId: "1" }] },
    ]);
    const fair = stateOf([
      { op: "create", queue: 1, attributes: {} },
      { op: "send", queue: 1, messages: [{ size: 1, group: "a" }] },
    ]);
    for (const store of [fifo, fair]) {
      // The unit starts with the version, the content type and the queue id.
      expectLoadResults(store, keyOf(store, "fifo"), [
        [removeUnit, "a message belongs to a missing group"],
        [put(0, 2), "a message group or FIFO unit is malformed"],
        [put(1, 4), "a message group or FIFO unit is malformed"],
        [put(2, 9), "a message group or FIFO unit is malformed"],
        [truncate, "a message group or FIFO unit is malformed"],
      ]);
    }
    const ofFair = [2, 3].map((content) => loadResult(fair, keyOf(fair, "fifo"), put(1, content)));
    expect(ofFair).toEqual([
      "a message group or FIFO unit is malformed",
      "a message group or FIFO unit is malformed",
    ]);
    const page = keyOf(fifo, "page");
    expect(loadResult(fifo, page, put(40, 0))).toBe(`unit ${page} is malformed`);
  });

  test("units that are valid on their own but inconsistent together are rejected", () => {
    // Set the applied index to before the entry that holds the messages.
    expect(loadResult(plain, HEADER, put(3, 0))).toBe(
      "queue 1: message 1 (fresh) refers to a log entry that has not been applied",
    );
  });

  test("checkpoint units with unassigned numbers, and malformed request id units, are rejected", () => {
    const named = stateOf([{ op: "init", secret: 1, id: "a" }]);
    const fifo = stateOf([
      { op: "create", queue: 1, attributes: { fifo: FIFO } },
      { op: "sendFifo", queue: 1, messages: [{ size: 1, group: "a", deduplicationId: "1" }] },
    ]);
    for (const store of [plain, named, fifo]) {
      const numbered = [...store.keys()].filter((key) => [3, 4, 7].includes(key % 8));
      const last = Math.max(...numbered);
      const text = loadResult(store, HEADER, put(31, Math.floor(last / 8)));
      expect(text).toBe(`unit ${last} has an unassigned number`);
    }
    expect(loadResult(named, keyOf(named, "requests"), put(0, 2))).toBe(
      "a request ledger unit is malformed",
    );
  });

  test("units with an invalid or duplicate key are rejected", () => {
    const store = storeOf(busyDriver());
    for (const [name, kind] of Object.entries(UNIT_KIND)) {
      const [key, bytes] = must(
        [...store].find(([each]) => each % 8 === kind),
        `a ${name} unit`,
      );
      const numbers = kind === UNIT_KIND.header ? [1] : [0, ID_END];
      for (const number of numbers) {
        const other = unitKey(kind, number);
        const machine = new QueueMachine({ group: groupId(0) });
        expect(machine.loadUnit(other, bytes)).toBe(`unit ${other} is malformed`);
      }
      const machine = new QueueMachine({ group: groupId(0) });
      expect([machine.loadUnit(key, bytes), machine.loadUnit(key, bytes)]).toEqual([
        undefined,
        `unit ${key} appears twice`,
      ]);
    }
    const machine = new QueueMachine({ group: groupId(0) });
    for (const key of [-8, 0.5]) {
      expect(machine.loadUnit(key, new Uint8Array())).toBe(
        "a unit key is not a non-negative integer",
      );
    }
  });
});
