/** Tests that one queue takes neither all the steps of an entry nor all the room for schedules. */
import { afterEach, expect, test, vi } from "vitest";
import { SCHEDULES_BYTES_MAX } from "../src/format/limits.ts";
import { queueId } from "../src/index.ts";
import { ScheduleRegistry } from "../src/state/schedules/schedule-registry.ts";
import { Driver, entryOf, resumed } from "./driver.ts";
import { HOUR, send } from "./fixtures.ts";
import { encodeJobCommand, FIFO_QUEUE, JobDriver } from "./job-driver.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

test("a fast move task leaves steps for the task of a later queue", () => {
  const driver = new JobDriver({}, {}, {});
  driver.run([send(1, 1_000), send(1, 1_000), send(2, 10)]);
  for (const queue of [1, 2])
    driver.run([{ op: "startMove", queue, task: 1, destination: 3, perSecond: 100_000 }]);
  driver.advance(200);
  expect(driver.machine.available(queueId(2))).toBe(0);
});

test("the deduplication records of an idle FIFO queue are freed over several entries", () => {
  const driver = new JobDriver(FIFO_QUEUE);
  for (let batch = 0; batch < 14; batch++) {
    const ids = Array.from({ length: 1_000 }, (_, i) => `${batch}-${i}`);
    const messages = ids.map((deduplicationId) => ({ size: 0, group: "g", deduplicationId }));
    driver.run([{ op: "sendFifo", queue: 1, messages }]);
  }
  driver.advance(HOUR);
  expect(driver.machine.pending()).toBe(true);
  const other = resumed(driver);
  for (const each of [driver, other]) each.run([]);
  expect(driver.machine.pending()).toBe(false);
  expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
});

test("at level 6, a queue with as many schedules as it may have leaves room for those of another", () => {
  const driver = new Driver(undefined, { level: 6 });
  const put = (queue: number, name: string): unknown =>
    driver.apply(entryOf(encodeJobCommand({ op: "putSchedule", queue, name }), driver.timeMs))[0]?.[
      "result"
    ];
  // Other queues have left 20,000 bytes free.
  vi.spyOn(ScheduleRegistry.prototype, "of").mockImplementationOnce(function (
    this: ScheduleRegistry,
    id,
  ) {
    this.scheduleTotal.bytes = 2 * SCHEDULES_BYTES_MAX - 20_000;
    return this.of(id);
  });
  const [first = 0, second = 0] = [1, 2].map((queue) => {
    driver.run([
      { op: "reserve", name: `q${queue}` },
      { op: "create", queue, attributes: {} },
      { op: "confirm", queue },
    ]);
    let count = 0;
    while (put(queue, `n${count}`) === "created") count += 1;
    return count;
  });
  expect(first).toBeGreaterThan(20);
  expect(second).toBeGreaterThanOrEqual(Math.floor(first / 2));
});
