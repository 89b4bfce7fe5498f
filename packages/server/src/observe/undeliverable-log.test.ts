/** Tests how dropped and dead-lettered copies are summed up in the log output. */
import { expect, test, vi } from "vitest";
import type { Logger } from "./log.ts";
import { UndeliverableLog } from "./undeliverable-log.ts";

const DROP = { topic: "t", subscription: 2, cause: "full", isStored: false, count: 3 } as const;

test("the first drops are logged at once, and later ones are summed up for a minute", () => {
  const warn = vi.fn<Logger["warn"]>();
  const log = new UndeliverableLog({ warn });
  for (const nowMs of [0, 1_000, 59_999]) {
    log.add([DROP], undefined);
    log.check(nowMs);
  }
  log.add([{ ...DROP, isStored: true }], undefined);
  log.check(60_000);
  expect(warn.mock.calls).toMatchObject([
    ["copies.dropped", { topic: "t", reason: "full", count: 3 }],
    ["copies.dropped", { count: 6 }],
    ["copies.dead-lettered", { count: 3 }],
  ]);
});

test("a report names 100 subscriptions, and still counts the copies of all others", () => {
  const warn = vi.fn<Logger["warn"]>();
  const log = new UndeliverableLog({ warn });
  for (let subscription = 1; subscription <= 150; subscription++)
    log.add([{ ...DROP, subscription }], undefined);
  log.flush();
  expect(warn).toHaveBeenCalledTimes(101);
  expect(warn.mock.lastCall?.[1]).toMatchObject({ count: 150 });
  expect(warn.mock.lastCall?.[1]).not.toHaveProperty("topic");
});
