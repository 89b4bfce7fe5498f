/** Tests how a receive handles messages that it cannot grant: exhausted ones and those of locked groups. */
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { TestCommand } from "../../test/commands.ts";
import { Driver } from "../../test/driver.ts";
import { HOUR, leasesOf, send } from "../../test/lived.ts";
import { queueId } from "../ids.ts";
import type { QueueMachine } from "../machine.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const SOURCE = 1;
const LETTERS = 2;

function sendFifo(from: number, groups: readonly string[]): TestCommand {
  const messages = groups.map((group, i) => ({
    size: 0,
    group,
    deduplicationId: `${from + i}`,
  }));
  return { op: "sendFifo", queue: SOURCE, messages };
}

function lettersIn(machine: QueueMachine): number {
  return machine.available(queueId(LETTERS));
}

function setUp(attributes: object): Driver {
  const driver = new Driver();
  driver.run([SOURCE, LETTERS].map((queue) => ({ op: "create", queue, attributes })));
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
  "a receive of %s moves 1,024 dead letters, and leaves the rest for the next",
  (_, how, sendSome) => {
    const driver = setUp(how);
    driver.run([sendSome(0, 1_000), sendSome(1_000, 30)]);
    for (const limit of [1_000, 30]) leasesOf(driver, SOURCE, limit, 1_000);
    for (let i = 0; i < 2; i++) driver.run([], 1_000);
    const deadLetter = { queueId: queueId(LETTERS), group: groupId(0), maximumReceives: 1 };
    driver.run([{ op: "set", queue: SOURCE, attributes: { deadLetter } }]);
    const moved = [1, 2].map(() => {
      expect(leasesOf(driver, SOURCE, 1, HOUR)).toEqual([]);
      return lettersIn(driver.machine);
    });
    expect(moved).toEqual([1_024, 1_030]);
  },
);

test("a receive of a FIFO queue goes on with the next group where somebody holds a message", () => {
  const driver = setUp({ fifo: FIFO });
  driver.run([sendFifo(0, ["a", "a", "a"])]);
  const [[sequence, token] = [0, 0]] = leasesOf(driver, SOURCE, 2, HOUR);
  driver.run([
    { op: "release", queue: SOURCE, leases: [[sequence, token, 0]] },
    sendFifo(3, ["b", "b"]),
  ]);
  const given = leasesOf(driver, SOURCE, 10, HOUR).map(([each]) => each);
  expect(given).toEqual([1, 4, 5]);
});
