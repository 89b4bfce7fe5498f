/** The delay, priority and time to live of copies, with a checkpoint before each command. */
import { expect, test } from "vitest";
import { countDeliveredCopies, DELIVERY, encodeLimitMemory, queueId } from "../src/index.ts";
import { encoded } from "./group-commands.ts";
import { publish } from "./topic-commands.ts";
import { TopicDriver } from "./topic-driver.ts";

const QUEUE = queueId(10);

function setUp(): TopicDriver {
  const driver = new TopicDriver({ subscriptions: [10] });
  driver.do({ op: "create", queue: 10, attributes: {} });
  return driver;
}

test("a copy is due and expires at the same times however long it waits in its lane", () => {
  for (const arrivalMs of [0, 999, 1_500, 3_000]) {
    const driver = setUp();
    const copyOptions = { delayMs: 1_000, ttlMs: 2_000, priority: "low", ageMs: 0 } as const;
    driver.do(publish([{ to: [10], group: "g", envelopeBytes: 9, copyOptions }]));
    driver.run([], arrivalMs);
    driver.flush(10);
    for (const timeMs of [999, 1_000, 2_999, 3_000, 3_001].filter((each) => each >= arrivalMs)) {
      driver.run([], timeMs);
      expect(driver.machine.available(QUEUE)).toBe(timeMs >= 1_000 && timeMs < 3_000 ? 1 : 0);
    }
  }
});

test("a delayed copy is not announced to long polls", () => {
  const driver = setUp();
  driver.do(publish([{ to: [10] }, { to: [10], copyOptions: { delayMs: 1, ageMs: 0 } }]));
  expect(countDeliveredCopies(driver.ship(driver.lane(10))).get(10)).toBe(1);
});

test("a copy with a time to live waits while its queue has too much job state", () => {
  const driver = setUp();
  driver.do(publish([{ to: [10], copyOptions: { ttlMs: 1_000, ageMs: 0 } }]));
  for (const isCapped of [true, false]) {
    driver.do(encoded((writer) => encodeLimitMemory(writer, QUEUE, { isCapped, evictBytes: 0 })));
    expect(driver.flush(10)).toEqual([isCapped ? DELIVERY.full : DELIVERY.stored]);
  }
});
