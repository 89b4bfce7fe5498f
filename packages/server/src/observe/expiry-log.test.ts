/** Tests the rate limit of the log lines about expired messages. */
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { ExpiryLog } from "./expiry-log.ts";

function machineWith(counts: number[]): Parameters<ExpiryLog["check"]>[0] {
  return {
    get expired() {
      return counts.reduce((sum, count) => sum + count, 0);
    },
    expiries: () =>
      counts.map((count, at) => ({ id: queueId(at + 1), name: `q${at}`, count, lastAtMs: 1 })),
  };
}

function setUp(): { readonly log: ExpiryLog; readonly lines: string[] } {
  const lines: string[] = [];
  const log = new ExpiryLog({
    warn: (_event, { queue = "others", count } = {}) =>
      lines.push([queue, count].map(String).join(" ")),
  });
  return { log, lines };
}

test("the first expiry is logged at once, and later ones are summed up once a minute", () => {
  const { log, lines } = setUp();
  const counts = [0, 0];
  const machine = machineWith(counts);
  log.check(machine, 0);
  counts[0] = 5;
  log.check(machine, 1_000);
  counts.splice(0, 2, 7, 3);
  log.check(machine, 60_000);
  expect(lines).toEqual(["q0 5"]);
  log.check(machine, 61_000);
  log.check(machine, 200_000);
  log.check(machineWith([1]), 201_000);
  expect(lines).toEqual(["q0 5", "q1 3", "q0 2", "q0 1"]);
});

test("a report names ten queues and sums up the others", () => {
  const { log, lines } = setUp();
  log.check(machineWith(Array.from({ length: 13 }, (_, at) => at + 1)), 0);
  expect(lines).toHaveLength(11);
  expect([lines[0], lines[10]]).toEqual(["q12 13", "others 6"]);
});

test("the partitions of a queue share one line", () => {
  const { log, lines } = setUp();
  const expiries = () =>
    [1, 2].map((id) => ({ id: queueId(id), name: "q", count: 4, lastAtMs: 1 }));
  log.check({ expired: 8, expiries }, 0);
  expect(lines).toEqual(["q 8"]);
});
