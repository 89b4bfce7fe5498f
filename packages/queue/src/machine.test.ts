/**
 * Tests the read-only views of `QueueMachine`, the stability of its hashes across versions, the waking of long polls,
 * and `nextDue`.
 */

import { groupId, logIndex } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { keyOf } from "../test/commands.ts";
import { Driver, driverAtLevel, WALL_AHEAD_MS } from "../test/driver.ts";
import {
  ALL,
  EMPTY,
  FAIR,
  FIFO,
  FULL,
  MOVED,
  OUTBOX,
  PLAIN,
  populatedDriver,
  send,
} from "../test/fixtures.ts";
import { itemsOf, recall } from "../test/transfer-commands.ts";
import { fencingToken, queueId, sequence } from "./format/ids.ts";
import { QueueMachine } from "./machine.ts";

const MISSING_QUEUE = queueId(99);

describe("the views of QueueMachine", () => {
  const { machine } = populatedDriver();

  it("the queue views report counts and attributes, and nothing for a missing queue", () => {
    const counts = { available: 26, inFlight: 1, delayed: 1, outbox: 0 };
    const fairness = { noisyGroups: 0, availableQuiet: 26 };
    expect(machine.describe(queueId(PLAIN))).toMatchObject({
      name: "q1",
      placement: 1,
      ...counts,
      ...fairness,
    });
    expect(machine.queueIds()).toEqual(ALL);
    expect(machine.attributes(queueId(FAIR))?.fairness?.inFlightMin).toBe(2);
    expect([
      machine.describe(MISSING_QUEUE),
      machine.attributes(MISSING_QUEUE),
      machine.moveTasks(MISSING_QUEUE),
    ]).toEqual([undefined, undefined, undefined]);
    expect([PLAIN, EMPTY, 99].map((id) => machine.available(queueId(id)))).toEqual([26, 0, 0]);
    // For a FIFO queue, `receivable` counts message groups.
    expect([PLAIN, FIFO, 99].map((id) => machine.receivable(queueId(id)))).toEqual([26, 2, 0]);
    expect(machine.moveTasks(queueId(MOVED))?.map(({ status }) => status)).toEqual([
      "running",
      "cancelled",
    ]);
    expect(machine.moveTasks(queueId(PLAIN))).toEqual([]);
    expect(machine.oldestSecond(queueId(PLAIN))).toBe(1);
  });

  it("loads can be paged, and stats include the cumulative counters", () => {
    expect(machine.loads().map(({ id }) => id)).toEqual(ALL);
    expect(machine.loads({ after: queueId(FAIR), max: 2 }).map(({ id }) => id)).toEqual([
      FIFO,
      MOVED,
    ]);
    expect(machine.stats()[0]).toMatchObject({ id: PLAIN, taken: 28, removed: 0 });
  });

  it("transfers lists the messages in transit to another Raft group in order", () => {
    const { transfers } = machine;
    expect([...transfers.lanes].map(({ source }) => source).sort((a, b) => a - b)).toEqual([
      FIFO,
      OUTBOX,
    ]);
    expect([...transfers.messages({ source: MISSING_QUEUE, target: 9 })]).toEqual([]);
    const history = { receiveCount: 1, firstReceivedMs: WALL_AHEAD_MS + 1_000, ageMs: 2_000 };
    const envelope = { originQueue: OUTBOX, originSequence: 2, groupKey: undefined, ...history };
    expect([...transfers.messages({ source: OUTBOX, target: 9 })]).toMatchObject([
      { sequence: 1 },
      { sequence: 2, target: 9, entry: 2, envelope },
    ]);
    const [ofGroup] = transfers.messages({ source: FIFO, target: 9 });
    expect(ofGroup?.envelope.groupKey).toEqual(new Uint32Array(keyOf("d").buffer));
  });

  it("grantedAt returns the time at which a leased message was granted", () => {
    const { messages = [] } =
      machine.peek(queueId(FAIR), { order: "in-flight", after: 0, limit: 1 }) ?? {};
    expect(messages[0]?.sequence).toBe(1);
    expect(machine.grantedAt(queueId(FAIR), sequence(1), fencingToken(2))).toBe(1_000);
  });

  it("visitLiveBodies and forEachLiveBody report exactly the referenced bodies", () => {
    // Add a page with a single live message that follows a deleted one.
    const driver = populatedDriver();
    driver.run([send(EMPTY, 1)]);
    const { machine } = driver;
    const bodies = ALL.flatMap((id) => {
      const { messages = [] } = machine.peek(id, { order: "all", after: 0, limit: 1_000 }) ?? {};
      return messages.map((each) => [each.entry, each.offset, id, each.sequence].join());
    });
    expect(bodies.length).toBe(65);
    const entries = [...new Set(bodies.map((body) => Number(body.split(",")[0])))];
    for (const [from, upTo] of [[0, 1_000], ...entries.map((entry) => [entry, entry])] as const) {
      const visited: string[] = [];
      const range = { from: logIndex(from ?? 0), upTo: logIndex(upTo ?? 0) };
      machine.visitLiveBodies(range, (...body) => visited.push(body.join()));
      const inside = bodies.filter((body) => {
        const entry = Number(body.split(",")[0]);
        return entry >= range.from && entry <= range.upTo;
      });
      expect(visited.sort()).toEqual(inside.sort());
    }
    const counts = new Map<number, number>();
    machine.forEachLiveBody((entry, count) => {
      expect(count).toBeGreaterThan(0);
      counts.set(entry, (counts.get(entry) ?? 0) + count);
    });
    const counted = entries.map((entry) => {
      return [entry, bodies.filter((body) => body.startsWith(`${entry},`)).length];
    });
    expect(counts).toEqual(new Map(counted as [number, number][]));
  });
});

describe("QueueMachine", () => {
  it("the initial state hash is the same as in earlier versions", () => {
    expect(new QueueMachine({ group: groupId(0) }).stateHash()).toBe("bd8e76c2c2c51a82");
  });

  it("a fixed history produces the same chain hash and state hash as in earlier versions", () => {
    const driver = populatedDriver(driverAtLevel(1));
    // No earlier version ever stored an outbox message, so the history empties the outboxes.
    driver.run([recall([...itemsOf(FIFO, 9, 1), ...itemsOf(OUTBOX, 9, 1, 2)], "discarded")]);
    driver.run([
      { ...send(EMPTY, 1), id: "sent" },
      { ...send(EMPTY, 1), id: "sent" },
      { op: "receive", queue: 99, limit: 1 },
      { op: "set", queue: EMPTY, attributes: { retentionMs: 1_000 } },
      { op: "purge", queue: FULL },
      { op: "raise", level: 2 },
    ]);
    driver.run([], 9_000);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    // If these values change, replicas of old and new versions diverge.
    expect([driver.machine.chainHash, driver.machine.stateHash()]).toEqual([
      "95f399132dfd88d6",
      "262aa24dbe577de9",
    ]);
  });

  it("drainWoken reports a queue once when it gains messages or is deleted", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    driver.machine.drainWoken();
    for (const count of [1, 2]) {
      driver.run([send(1, count), send(1, 1)]);
      expect(driver.machine.drainWoken()).toEqual([1]);
      expect(driver.machine.drainWoken()).toEqual([]);
    }
    driver.run([{ op: "delete", queue: 1 }]);
    expect(driver.machine.drainWoken()).toEqual([1]);
  });
});

describe("nextDue", () => {
  const retentionMs = 1_000;

  it("nextDue is the next second after the retention period is shortened below a message's age", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: PLAIN, attributes: {} }, send(PLAIN, 1)], 1_000);
    driver.run([{ op: "set", queue: PLAIN, attributes: { retentionMs } }], 9_300);
    expect([driver.machine.pending(), driver.machine.nextDue()]).toEqual([false, 10_000]);
    driver.run([], 9_999);
    expect(driver.machine.available(queueId(PLAIN))).toBe(1);
    driver.run([], 10_000);
    expect(driver.machine.available(queueId(PLAIN))).toBe(0);
  });

  it("nextDue is the next second when a dead letter is already too old for its new queue", () => {
    const driver = new Driver();
    const deadLetter = { queueId: queueId(FAIR), group: groupId(0), maximumReceives: 1 };
    driver.run(
      [
        { op: "create", queue: FAIR, attributes: { retentionMs } },
        { op: "create", queue: PLAIN, attributes: { deadLetter } },
        send(PLAIN, 1),
        { op: "receive", queue: PLAIN, limit: 1, visibilityMs: 8_300 },
      ],
      1_000,
    );
    // This entry enforces retention for the current second before the dead letter arrives.
    driver.run([], 9_100);
    driver.run([], 9_300);
    expect(driver.machine.available(queueId(FAIR))).toBe(1);
    expect([driver.machine.pending(), driver.machine.nextDue()]).toEqual([false, 10_000]);
  });
});
