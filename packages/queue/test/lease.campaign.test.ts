/** Tests tokens, receive times and receive counts that overflow their compact encoding, also across a restore. */
import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { Driver, resumed, WALL_AHEAD_MS, withMoreTokens } from "./driver.ts";
import { filled } from "./fixtures.ts";
import { itemsOf, recall } from "./transfer-commands.ts";

const one = { size: 0 };

/** Receives messages and returns the grant together with the machine's hashes. */
function observe(driver: Driver, limit: number): unknown {
  const [grant] = driver.run([{ op: "receive", queue: 1, limit, visibilityMs: 1_000 }]);
  return [grant, driver.machine.chainHash, driver.machine.stateHash()];
}

/** Returns a restored copy of the driver, after checking that its state is equal. */
function twin(driver: Driver): Driver {
  const other = resumed(driver);
  expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
  return other;
}

describe("fencing tokens", () => {
  it.each([0xffff_fffe, 0x1_0000_0000, 0x1_7fff_ffff, 0x7f00_0000_0000])(
    "tokens within one page stay exact after the counter jumps by %d, also across a restore",
    (more) => {
      const driver = filled(40);
      const receive = { op: "receive", queue: 1, limit: 10, visibilityMs: 600_000 } as const;
      driver.run([receive]);
      driver.replace(withMoreTokens(driver.machine, 1, more));
      const [grant] = driver.run([receive]);
      expect(grant?.["tokens"]).toEqual(Array.from({ length: 10 }, (_, i) => more + 11 + i));
      const other = twin(driver);
      const tombstone: TestCommand = {
        op: "tombstone",
        queue: 1,
        leases: [
          // Valid tokens from before and after the jump, mixed with tokens that have the other's high bits.
          [1, 1],
          [2, more + 2],
          [11, more + 11],
          [12, 12],
          [12, more + 12],
        ],
      };
      const [settled] = driver.run([tombstone]);
      expect(settled?.["results"]).toEqual([0, 2, 0, 2, 0]);
      expect(other.run([tombstone])).toEqual([settled]);
      expect(observe(other, 40)).toEqual(observe(driver, 40));
    },
  );

  it("a token whose low 32 bits are zero is valid, and an undone token is stale", () => {
    const driver = filled(3);
    driver.replace(withMoreTokens(driver.machine, 1, 0xffff_ffff));
    const [grant] = driver.run([{ op: "receive", queue: 1, limit: 3 }]);
    expect(grant?.["tokens"]).toEqual([0x1_0000_0000, 0x1_0000_0001, 0x1_0000_0002]);
    driver.run([{ op: "undelivered", queue: 1, leases: [[2, 0x1_0000_0001]] }]);
    const tombstone: TestCommand = {
      op: "tombstone",
      queue: 1,
      leases: [
        [2, 0x1_0000_0001],
        [1, 0x1_0000_0000],
      ],
    };
    const other = twin(driver);
    expect(driver.run([tombstone])[0]?.["results"]).toEqual([2, 0]);
    expect(other.run([tombstone])[0]?.["results"]).toEqual([2, 0]);
  });

  it("dead letters in transit to another Raft group keep their numbering in a page with very large fencing tokens", () => {
    const deadLetter = { queueId: queueId(9), group: groupId(7), maximumReceives: 1 };
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: { deadLetter } }], 1_000);
    driver.run([{ op: "send", queue: 1, messages: Array(8).fill(one) }]);
    driver.replace(withMoreTokens(driver.machine, 1, 0x7000_0000_0000));
    driver.run([{ op: "receive", queue: 1, limit: 6, visibilityMs: 500 }]);
    driver.run([], 2_000);
    const other = twin(driver);
    for (const { machine } of [driver, other]) {
      const outbox = [...machine.transfers.messages({ source: 1, target: 9 })];
      expect(outbox.map((message) => message.sequence)).toEqual([1, 2, 3, 4, 5, 6]);
      expect(machine.checkInvariants()).toBeUndefined();
    }
    driver.run([recall(itemsOf(1, 9, 1, 2, 3))]);
    other.run([recall(itemsOf(1, 9, 1, 2, 3))]);
    expect(observe(other, 8)).toEqual(observe(driver, 8));
  });
});

describe("the time of the first receive", () => {
  const days = 86_400_000;
  it.each([
    ["far backwards", -60 * days],
    ["to zero", -WALL_AHEAD_MS],
    ["far forwards", 60 * days],
    ["to its maximum", 0xffff_ffff_ffff - WALL_AHEAD_MS - 2_000],
  ])(
    "first-receive times stay exact when the wall clock jumps %s, also across a restore",
    (_, offsetMs) => {
      const driver = filled(30);
      const receive: TestCommand = { op: "receive", queue: 1, limit: 10, visibilityMs: 500 };
      const times: number[] = [];
      for (const wall of [WALL_AHEAD_MS, WALL_AHEAD_MS + offsetMs, WALL_AHEAD_MS - 5]) {
        const [grant] = driver.run([receive], 1_000, 2_000 + wall);
        expect(grant?.["firstReceived"]).toEqual(Array(10).fill(2_000 + wall));
        times.push(...Array<number>(10).fill(2_000 + wall));
      }
      driver.run([], 2_000);
      const other = twin(driver);
      const again = { ...receive, limit: 30 } as const;
      const [grant] = driver.run([again]);
      expect(grant?.["firstReceived"]).toEqual(times);
      expect(other.run([again])).toEqual([grant]);
      expect(observe(other, 30)).toEqual(observe(driver, 30));
    },
  );
});

describe("receive counts", () => {
  it("a receive count stays exact past 62 and 255, across restores and undone receives", () => {
    let driver = filled(1);
    const receive: TestCommand = { op: "receive", queue: 1, limit: 1, visibilityMs: 600_000 };
    const undo = (token: number): TestCommand => {
      return { op: "undelivered", queue: 1, leases: [[1, token]] };
    };
    for (let i = 1; i <= 300; i++) {
      driver.run([{ ...receive, visibilityMs: 0 }]);
      if (i % 10 <= 5 && (i < 60 || i > 70) && (i < 250 || i > 260)) continue;
      driver = twin(driver);
      // Undoing a grant restores the previous count on both sides of each encoding boundary.
      const [grant] = driver.run([receive]);
      expect(grant?.["receiveCounts"]).toEqual([i + 1]);
      const token = Number(grant?.["grantFirst"]);
      expect(driver.run([undo(token)])[0]?.["results"]).toEqual([0]);
      expect(driver.machine.checkInvariants()).toBeUndefined();
    }
    const other = twin(driver);
    expect(observe(other, 1)).toEqual(observe(driver, 1));
  });

  it("a large receive count is removed from the table with its message", () => {
    const driver = filled(20);
    for (let i = 0; i < 70; i++) {
      driver.run([{ op: "receive", queue: 1, limit: 20, visibilityMs: 0 }]);
    }
    const tables = driver.machine.memory().tableBytes;
    const [grant] = driver.run([{ op: "receive", queue: 1, limit: 5 }]);
    const sequences = grant?.["sequences"] as number[];
    const tokens = grant?.["tokens"] as number[];
    const leases = sequences.map((sequence, i): TestLease => [sequence, tokens[i] ?? 0]);
    driver.run([{ op: "tombstone", queue: 1, leases }]);
    expect(driver.machine.memory().tableBytes).toBeLessThan(tables);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    driver.run([{ op: "purge", queue: 1 }]);
    while (driver.machine.sweep(1)) driver.countBodies();
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });
});
