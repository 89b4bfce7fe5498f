/**
 * Tests how a receive handles messages that it cannot lease: those that have reached their maximum receive count, and
 * those of locked FIFO groups.
 */
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import { Driver } from "../../../test/driver.ts";
import { HOUR, leasesOf, send } from "../../../test/fixtures.ts";
import { queueId } from "../../format/ids.ts";
import type { QueueMachine } from "../../machine.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const SOURCE = 1;
const DEAD_LETTERS = 2;

function sendFifo(from: number, groups: readonly string[]): TestCommand {
  const messages = groups.map((group, i) => ({
    size: 0,
    group,
    deduplicationId: `${from + i}`,
  }));
  return { op: "sendFifo", queue: SOURCE, messages };
}

function deadLetterCount(machine: QueueMachine): number {
  return machine.available(queueId(DEAD_LETTERS));
}

function setUp(attributes: object): Driver {
  const driver = new Driver();
  driver.run([SOURCE, DEAD_LETTERS].map((queue) => ({ op: "create", queue, attributes })));
  return driver;
}

test.each<[string, object, (from: number, count: number) => TestCommand]>([
  ["a standard queue", {}, (_, count) => send(SOURCE, count)],
  ["a queue with message groups", {}, (_, count) => send(SOURCE, count, { group: "a" })],
  [
    "a FIFO queue",
    { fifo: FIFO },
    // One group per message, so that all of them can be in flight at once.
    (from, count) =>
      sendFifo(
        from,
        Array.from({ length: count }, (_, i) => `${from + i}`),
      ),
  ],
])(
  "a receive from %s dead-letters at most 1,024 messages and leaves the rest to the next receive",
  (_, attributes, sendSome) => {
    const driver = setUp(attributes);
    driver.run([sendSome(0, 1_000), sendSome(1_000, 30)]);
    for (const limit of [1_000, 30]) leasesOf(driver, SOURCE, limit, 1_000);
    for (let i = 0; i < 2; i++) driver.run([], 1_000);
    const deadLetter = { queueId: queueId(DEAD_LETTERS), group: groupId(0), maximumReceives: 1 };
    driver.run([{ op: "set", queue: SOURCE, attributes: { deadLetter } }]);
    const moved = [1, 2].map(() => {
      expect(leasesOf(driver, SOURCE, 1, HOUR)).toEqual([]);
      return deadLetterCount(driver.machine);
    });
    expect(moved).toEqual([1_024, 1_030]);
  },
);

test("a FIFO receive continues with the next group when it reaches a leased message", () => {
  const driver = setUp({ fifo: FIFO });
  driver.run([sendFifo(0, ["a", "a", "a"])]);
  const [[sequence, token] = [0, 0]] = leasesOf(driver, SOURCE, 2, HOUR);
  driver.run([
    { op: "release", queue: SOURCE, leases: [[sequence, token, 0]] },
    sendFifo(3, ["b", "b"]),
  ]);
  const received = leasesOf(driver, SOURCE, 10, HOUR).map(([each]) => each);
  expect(received).toEqual([1, 4, 5]);
});
