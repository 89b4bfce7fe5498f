/**
 * Tests that a retried command gets its original outcome: first from the request ledger (the replicated table of recent
 * request ids), and later from the archive of older request ids.
 */
import { ByteReader } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { encodeCommand, type TestCommand } from "../../../test/commands.ts";
import { Driver, type PlainOutcome, plain } from "../../../test/driver.ts";
import { validateCommand } from "../../format/entries/command-validation.ts";
import type { QueueId } from "../../format/ids.ts";
import type { QueueMachine } from "../../machine.ts";

const HOLD = { visibilityTimeoutMs: 3_600_000 };
const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

const SETUP: readonly TestCommand[] = [
  { op: "create", queue: 1, attributes: HOLD },
  { op: "create", queue: 2, attributes: { fifo: FIFO } },
  { op: "create", queue: 3, attributes: HOLD },
  { op: "send", queue: 1, messages: Array(6).fill({ size: 1 }) },
  { op: "receive", queue: 1, limit: 5 },
];

const GROUPED = [
  { size: 1, group: "a", deduplicationId: "1" },
  { size: 1, group: "b", deduplicationId: "1" },
  { size: 1, group: "b", deduplicationId: "2" },
];

/** Each command with its first outcome, and whether it must run only once or is harmless to repeat. */
const COMMANDS: readonly [TestCommand, PlainOutcome, "once" | "harmless"][] = [
  [
    { op: "send", queue: 1, messages: [{ size: 1 }, { size: 2 }] },
    { kind: "sent", queueId: 1, firstSequence: 7, count: 2 },
    "once",
  ],
  [
    { op: "send", queue: 1, messages: [{ size: 1, group: "a" }] },
    { kind: "sent", queueId: 1, firstSequence: 9, count: 1 },
    "once",
  ],
  [
    { op: "sendFifo", queue: 2, messages: GROUPED },
    { kind: "sent", queueId: 2, firstSequence: 1, count: 3, sequences: [1, 1, 2] },
    "harmless",
  ],
  [
    { op: "tombstone", queue: 1, leases: [[1, 1]] },
    { kind: "settled", queueId: 1, results: [0] },
    "harmless",
  ],
  [
    {
      op: "extend",
      queue: 1,
      leases: [
        [2, 2, 5_000],
        [1, 1, 1],
        [3, 9, 1],
      ],
    },
    { kind: "settled", queueId: 1, results: [0, 1, 2] },
    "harmless",
  ],
  [
    { op: "release", queue: 1, leases: [[3, 3, 0]] },
    { kind: "settled", queueId: 1, results: [0] },
    "harmless",
  ],
  [
    { op: "undelivered", queue: 1, leases: [[4, 4]] },
    { kind: "settled", queueId: 1, results: [0] },
    "harmless",
  ],
  [
    {
      op: "fail",
      queue: 1,
      leases: [
        [5, 5, 0],
        [1, 1, 0],
      ],
    },
    { kind: "settled", queueId: 1, results: [0, 1] },
    "once",
  ],
  [
    { op: "reserve", name: "orders", group: 0 },
    { kind: "reserved", queueId: 1, group: 0, placement: 1, state: "reserved", created: true },
    "once",
  ],
  [{ op: "confirm", queue: 1 }, { kind: "done", changed: true }, "once"],
  [
    { op: "reserve", name: "orders", group: 9 },
    { kind: "reserved", queueId: 1, group: 0, placement: 1, state: "active", created: false },
    "once",
  ],
  [
    { op: "reserve", name: "remote", group: 6 },
    { kind: "reserved", queueId: 2, group: 6, placement: 1, state: "reserved", created: true },
    "once",
  ],
  [{ op: "mark", queue: 1 }, { kind: "done", changed: true }, "once"],
  [{ op: "forget", queue: 1 }, { kind: "done", changed: true }, "once"],
  [
    { op: "startMove", queue: 3, task: 7 },
    { kind: "move", taskId: Array(16).fill(7), moved: 0 },
    "once",
  ],
  [
    { op: "cancelMove", queue: 3, task: 7 },
    { kind: "move", taskId: Array(16).fill(7), moved: 0 },
    "once",
  ],
  [{ op: "create", queue: 5, attributes: {} }, { kind: "done", changed: true }, "once"],
  [{ op: "set", queue: 5, attributes: { delayMs: 1 } }, { kind: "done", changed: true }, "once"],
  [{ op: "purge", queue: 5 }, { kind: "done", changed: false }, "once"],
  [{ op: "delete", queue: 5 }, { kind: "done", changed: true }, "once"],
  [{ op: "init", secret: 1 }, { kind: "done", changed: true }, "once"],
  [{ op: "raise", level: 2 }, { kind: "done", changed: false }, "once"],
];

/**
 * Gives the command a unique request id, and returns it with the archive lookup that a leader makes before proposing.
 */
function withRequestId(
  command: TestCommand,
  i: number,
): { command: TestCommand; archived: (machine: QueueMachine) => unknown } {
  const named = { ...command, id: `call ${i}` };
  const bytes = encodeCommand(named);
  const valid = validateCommand(bytes);
  if (!valid.ok || valid.kind === "receive")
    throw new Error(`not a command with an archived outcome: ${command.op}`);
  // The queue id follows the kind, the length and the request id.
  const queueId = new ByteReader(bytes, 5 + 17).u48() as QueueId | 0;
  const of = { kind: valid.kind, queueId };
  const archived = (machine: QueueMachine): unknown => {
    const outcome = machine.archivedOutcome(bytes, of);
    return outcome === undefined ? undefined : plain(outcome);
  };
  return { command: named, archived };
}

test("a retry of any command gets the outcome of its first execution", () => {
  const driver = new Driver();
  driver.run(SETUP);
  const named = COMMANDS.map(([command], i) => withRequestId(command, i));
  const all = (): PlainOutcome[] => named.flatMap(({ command }) => driver.run([command]));
  // The retry record does not hold `newFrom`, which only the first outcome of the FIFO send has.
  const first = all().map((outcome) => ({ ...outcome, newFrom: undefined }));
  expect(first).toEqual(COMMANDS.map(([, outcome]) => ({ ...outcome, replayed: false })));
  const replayed = COMMANDS.map(([, outcome]) => ({ ...outcome, replayed: true }));
  const before = driver.machine.available(3 as QueueId);
  expect(named.map(({ archived }) => archived(driver.machine))).toEqual(
    COMMANDS.map(() => undefined),
  );
  driver.timeMs = 60_000;
  expect(all()).toEqual(replayed);
  expect(driver.machine.available(3 as QueueId)).toBe(before);
  const known = COMMANDS.map(([, , how], i) => (how === "once" ? replayed[i] : undefined));
  expect(named.map(({ archived }) => archived(driver.machine))).toEqual(known);

  // The ledger drops the records now, but the archive keeps those of commands that must run only once.
  driver.run([], 120_000);
  driver.run([]);
  expect(named.map(({ archived }) => archived(driver.machine))).toEqual(known);
  const other = withRequestId({ op: "purge", queue: 1 }, 0);
  expect(other.archived(driver.machine)).toEqual({ kind: "rejected", reason: "request-id-reused" });
  const elsewhere = withRequestId({ op: "send", queue: 3, messages: [{ size: 1 }] }, 0);
  expect(elsewhere.archived(driver.machine)).toEqual({
    kind: "rejected",
    reason: "request-id-reused",
  });
});

describe("a retried receive", () => {
  /** Sets up a queue. `after` runs some commands and then sends the receive with the same request id. */
  function setUp(queue: number, limit: number) {
    const driver = new Driver();
    driver.run(SETUP);
    const receive = { op: "receive", queue, limit, visibilityMs: 90_000, id: "r" } as const;
    const after = (...commands: readonly TestCommand[]): unknown[] => {
      driver.run(commands);
      const [outcome = {}] = driver.run([receive]);
      const { sequences, tokens, replayed, grantFirst, grantCount, leaseMs } = outcome;
      expect([grantCount, leaseMs]).toEqual([limit, 90_000]);
      return [replayed, grantFirst, sequences, tokens];
    };
    return { driver, receive, after };
  }

  test("a retried receive returns only the messages whose original leases are still in force", () => {
    const { driver, receive, after } = setUp(1, 3);
    const leases = [1, 3, 4].map((each) => [each, each, 0] as const);
    expect(after({ op: "release", queue: 1, leases })).toEqual([false, 6, [1, 3, 4], [6, 7, 8]]);
    expect(after()).toEqual([true, 6, [1, 3, 4], [6, 7, 8]]);
    const tombstone = { op: "tombstone", queue: 1, leases: [[3, 7]] } as const;
    expect(after(tombstone)).toEqual([true, 6, [1, 4], [6, 8]]);
    const release = { op: "release", queue: 1, leases: [[4, 8, 0]] } as const;
    expect(after(release)).toEqual([true, 6, [1], [6]]);
    // Another consumer now leases the released message.
    expect(after({ op: "receive", queue: 1, limit: 1 })).toEqual([true, 6, [1], [6]]);
    driver.run([{ op: "delete", queue: 1 }]);
    expect(driver.run([receive])).toEqual([{ kind: "rejected", reason: "queue-not-found" }]);
  });

  test("a retried receive returns nothing after all its messages are deleted and their page is freed", () => {
    const { driver, after } = setUp(3, 20);
    driver.run([{ op: "send", queue: 3, messages: Array(20).fill({ size: 1 }) }]);
    const all = Array.from({ length: 20 }, (_, i) => i + 1);
    expect(after()).toEqual([false, 1, all, all]);
    const leases = all.map((each) => [each, each] as const);
    expect(after({ op: "tombstone", queue: 3, leases })).toEqual([true, 1, [], []]);
  });
});
