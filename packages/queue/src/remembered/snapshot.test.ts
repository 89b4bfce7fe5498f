/** Tests that a restored machine behaves like the original, and that the loader rejects invalid checkpoints. */
import { groupId, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { TestCommand } from "../../test/commands.ts";
import { checkpoint, Driver, restore, restored, type UnitStore } from "../../test/driver.ts";
import { ID_END, queueId } from "../ids.ts";
import { SESSIONS_MAX } from "../limits.ts";
import { QueueMachine } from "../machine.ts";
import { UNIT_KIND, unitKey } from "./units.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const HEADER = 0;

function storeOf(driver: Driver): UnitStore {
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  return store;
}

function stateOf(...entries: readonly (readonly TestCommand[])[]): UnitStore {
  const driver = new Driver();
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
    { op: "raise", level: 2 },
    { op: "reserve", name: "orders" },
    { op: "openSession" },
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
      id: { session: 1, count: 1 },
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
    {
      op: "accept",
      queue: 3,
      source: 50,
      outboxSequence: 1,
      origin: [50, 8],
      count: 2,
      firstReceived: 1,
      ageMs: 5_000,
      size: 1,
    },
  ]);
  driver.run([], 7_000);
  driver.run([], 12_000);
  return driver;
}

const LATER: readonly (readonly [number, readonly TestCommand[]])[] = [
  [
    12_500,
    [
      { op: "send", queue: 1, messages: Array(4).fill({ size: 1 }), id: "a" },
      { op: "send", queue: 3, messages: [{ size: 1 }], id: { session: 1, count: 1 } },
      { op: "dropOutbox", queue: 1, through: 2, disposition: "returned" },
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

describe("a machine that was loaded", () => {
  test("goes on as the one that its units are of, and tells them what is gone", () => {
    const driver = busyDriver();
    const order = driver.machine.outbox(queueId(1), 9).map(({ sequence }) => sequence);
    expect(order, "an order of its own").toEqual([3, 1, 2]);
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

  test("tells of what it loaded and let go untouched, and weighs no more than before", () => {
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

  test("has no session of a checkpoint that it forgot for a new one", () => {
    const driver = new Driver();
    driver.run(Array(SESSIONS_MAX).fill({ op: "openSession" }));
    const store = storeOf(driver);
    driver.run([{ op: "openSession" }]);
    checkpoint(driver.machine, store, { mode: "changed" });
    expect(restored(store).sessions).toBe(SESSIONS_MAX);
  });

  test("is the same in whatever order its units came", () => {
    const driver = busyDriver();
    driver.run([{ op: "send", queue: 1, messages: Array(600).fill({ size: 1 }), id: "b" }], 70_000);
    driver.run([{ op: "send", queue: 1, messages: [{ size: 1 }], id: "c" }]);
    const machine = restored(new Map([...storeOf(driver)].reverse()));
    expect(machine.stateHash()).toBe(driver.machine.stateHash());
  });

  test("lets messages go whose retention is over, and shows those that were due before", () => {
    const driver = new Driver();
    const late = Array(550).fill({ size: 1, delayMs: 10 });
    driver.run([
      { op: "create", queue: 1, attributes: { retentionMs: 60_000 } },
      { op: "send", queue: 1, messages: late },
      { op: "send", queue: 1, messages: late },
    ]);
    driver.run([], 5_000);
    expect(driver.machine.pending(), "more than one entry handles").toBe(true);
    const { copy } = copyOf(driver);
    const available = (): number[] =>
      [driver, copy].map(({ machine }) => machine.available(queueId(1)));
    for (const each of [driver, copy]) each.run([], 5_001);
    expect(available()).toEqual([1_100, 1_100]);
    const again = copyOf(driver).copy;
    for (let step = 0; step < 3; step++) again.run([], 62_000);
    expect(again.machine.available(queueId(1))).toBe(0);
  });

  test("knows what its header said", () => {
    const none = copyOf(new Driver()).copy.machine;
    expect([none.secret, none.level, none.matchVector]).toEqual([undefined, 1, undefined]);
    const { machine } = copyOf(busyDriver()).copy;
    expect([machine.secret, machine.level]).toEqual([new Uint8Array(32).fill(3), 2]);
  });
});

type Change = (bytes: readonly number[]) => readonly number[] | undefined;

function put(at: number, ...values: readonly number[]): Change {
  return (bytes) => [...bytes.slice(0, at), ...values, ...bytes.slice(at + values.length)];
}
const gone: Change = () => undefined;
const cut: Change = (bytes) => bytes.slice(0, -1);
const longer: Change = (bytes) => [...bytes, 0];

/** Changes or removes one unit and returns the loader's error message, or "loaded" on success. */
function verdict(store: UnitStore, key: number, change: Change): string {
  const copy = new Map(store);
  const bytes = change([...must(store.get(key), "a unit")]);
  if (bytes === undefined) copy.delete(key);
  else copy.set(key, Uint8Array.from(bytes));
  const machine = restore(copy);
  return typeof machine === "string" ? machine : "a state";
}

function verdicts(
  store: UnitStore,
  key: number,
  changes: readonly (readonly [Change, string])[],
): void {
  const found = changes.map(([change]) => verdict(store, key, change));
  expect(found).toEqual(changes.map(([, text]) => text));
}

function keyOf(store: UnitStore, kind: keyof typeof UNIT_KIND): number {
  return must(
    [...store.keys()].find((key) => key % 8 === UNIT_KIND[kind]),
    `a unit of ${kind}`,
  );
}

describe("what is no state of a machine", () => {
  const plain = stateOf([
    { op: "create", queue: 1, attributes: {} },
    { op: "send", queue: 1, messages: [{ size: 1 }, { size: 1 }] },
  ]);

  test("is a header that no machine writes", () => {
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
    verdicts(store, HEADER, [
      [gone, malformed],
      [cut, malformed],
      [longer, malformed],
      [put(0, 3), malformed],
      [put(1, 1), malformed],
      // The boundaries of the applied index and of cluster time.
      [put(3, 0xfe, 0xff, 0xff, 0xff, 0xff), "a state"],
      [put(3, 0xff, 0xff, 0xff, 0xff, 0xff), malformed],
      [put(11, 0xff, 0xff, 0xff, 0xff, 0xf7), "a state"],
      [put(11, 0, 0, 0, 0, 0xf8), malformed],
      [put(31, 0), malformed],
      [put(39, 0), malformed],
      [put(71, 0), malformed],
      // A truncated secret, whose remaining bytes would parse as empty fields.
      [(bytes) => [1, ...bytes.slice(1, 79), 1, 0, 0, 0], malformed],
      [withDeleted(1_024), "a state"],
      [withDeleted(1_025), malformed],
      [(bytes) => [...bytes.slice(0, -1), 1], malformed],
      [(bytes) => [...bytes.slice(0, -1), 3], malformed],
    ]);
  });

  test("is a page that no machine writes", () => {
    const key = keyOf(plain, "page");
    const malformed = `unit ${key} is malformed`;
    // The layout is: version, queue, first sequence, base, size, used, live, then a slot and its words per message.
    const [size, used, slot] = [19, 21, 25];
    const [flags, next, second] = [slot + 6, slot + 18, slot + 26];
    verdicts(plain, key, [
      [cut, malformed],
      [longer, malformed],
      [(bytes) => bytes.slice(0, 5), malformed],
      [put(0, 4), malformed],
      [put(0, 3), malformed],
      [put(1, 9), "a page of no queue"],
      [put(7, 0), malformed],
      [put(7, 2), "a message from the future"],
      [put(size, 8), malformed],
      [put(size, 24), malformed],
      [put(size, 0, 2), "a state"],
      [put(size, 0, 4), malformed],
      [put(used, 16), "a message from the future"],
      [put(used, 17), malformed],
      [put(second, 2), malformed],
      [put(second, 0), malformed],
      // States that are invalid or require a lease, and flags that are unknown or valid only in FIFO queues.
      ...[0, 4, 5, 6, 7, 2 | 32, 2 | 128].map((value) => [put(flags, value), malformed] as const),
      [put(next, 1), malformed],
    ]);
  });

  test("is such a page that comes before its queue", () => {
    const key = keyOf(plain, "page");
    expect(verdict(new Map([...plain].reverse()), key, put(0, 4))).toBe("a malformed page");
  });

  test("is a page with a receive count in the place of large ones that is none", () => {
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
    verdicts(store, key, [
      [counted(62), `unit ${key} is malformed`],
      [counted(63), "a state"],
      [counted(64), "a state"],
    ]);
  });

  test("is a page whose failed message has no reason, or a longer one than there is", () => {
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
    verdicts(store, key, [
      [put(0, 2), malformed],
      [withReason(0), malformed],
      [withReason(1), "a state"],
      [withReason(256), "a state"],
      [withReason(257), malformed],
    ]);
  });

  test("are pages that overlap, and queues without an end", () => {
    const store = stateOf([
      { op: "create", queue: 1, attributes: {} },
      { op: "send", queue: 1, messages: Array(600).fill({ size: 1 }) },
    ]);
    const [, second = 0] = [...store.keys()]
      .filter((key) => key % 8 === UNIT_KIND.page)
      .sort((a, b) => a - b);
    const first = must(store.get(second), "a page")[7] ?? 0;
    expect(verdict(store, second, put(7, first - 1))).toBe("pages that overlap");
  });

  test("are messages whose group is not there", () => {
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
      verdicts(store, keyOf(store, "fifo"), [
        [gone, "a message of no group"],
        [put(0, 2), "a malformed group"],
        [put(1, 4), "a malformed group"],
        [put(2, 9), "a malformed group"],
        [cut, "a malformed group"],
      ]);
    }
    const ofFair = [2, 3].map((content) => verdict(fair, keyOf(fair, "fifo"), put(1, content)));
    expect(ofFair).toEqual(["a malformed group", "a malformed group"]);
    const page = keyOf(fifo, "page");
    expect(verdict(fifo, page, put(40, 0))).toBe(`unit ${page} is malformed`);
  });

  test("are units of which each could be and all together can't", () => {
    // Set the applied index to before the entry that holds the messages.
    expect(verdict(plain, HEADER, put(3, 0))).toBe(
      "queue 1: message 1 (fresh) has a body from the future",
    );
  });

  test("is a unit with a number that was not given yet", () => {
    const named = stateOf([{ op: "openSession", id: "a" }]);
    const fifo = stateOf([
      { op: "create", queue: 1, attributes: { fifo: FIFO } },
      { op: "sendFifo", queue: 1, messages: [{ size: 1, group: "a", deduplicationId: "1" }] },
    ]);
    for (const store of [plain, named, fifo]) {
      const numbered = [...store.keys()].filter((key) => [3, 4, 7].includes(key % 8));
      const last = Math.max(...numbered);
      const text = verdict(store, HEADER, put(31, Math.floor(last / 8)));
      expect(text).toBe(`unit ${last} is from the future`);
    }
    expect(verdict(named, keyOf(named, "requests"), put(0, 2))).toBe("malformed requests");
    expect(verdict(named, keyOf(named, "session"), put(0, 2))).toBe("malformed session");
  });

  test("are units without a name of their own", () => {
    const store = storeOf(busyDriver());
    for (const [name, kind] of Object.entries(UNIT_KIND)) {
      const [key, bytes] = must(
        [...store].find(([each]) => each % 8 === kind),
        `a unit of ${name}`,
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
        `unit ${key} is there twice`,
      ]);
    }
    const machine = new QueueMachine({ group: groupId(0) });
    for (const key of [-8, 0.5]) {
      expect(machine.loadUnit(key, new Uint8Array())).toBe("a unit's key is not a whole number");
    }
  });
});
