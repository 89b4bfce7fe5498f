/** Tests that a full destination or a busy FIFO letter holds up no other letters of a redrive that has a plan. */

import { expect, test } from "vitest";
import { HELD_GROUPS_MAX, POSTPONED_DESTINATIONS_MAX } from "../src/format/limits.ts";
import { DELIVERY, queueId, type RedrivePlan, sumLeft } from "../src/index.ts";
import { FIFO_QUEUE } from "./job-driver.ts";
import { from, LetterDriver, STORE } from "./letter-driver.ts";
import { arriving, deliver, itemsOf, settle, ship } from "./transfer-commands.ts";

const [ALPHA, BETA] = [98, 99];
const { stored, queueFull, slotConflict } = DELIVERY;
const ONE_MESSAGE = { jobs: { maxMessages: 1 } };

function back(...queues: readonly number[]): Pick<RedrivePlan, "routes"> {
  return { routes: queues.map((queue) => ({ source: from(queue), to: queueId(queue) })) };
}

/** Returns the sequence numbers of the letters in the outbox for a destination, in the order in which they leave. */
function offered(driver: LetterDriver, target: number): number[] {
  const messages = driver.machine.transfers.messages({ source: STORE, target });
  return Array.from(messages, ({ sequence }) => sequence);
}

function requested(driver: LetterDriver): number[] {
  return driver.machine.transfers.roomRequests().map(({ target }) => target);
}

/** Stores one FIFO letter for each pair of a source and a message group. */
function arriveInGroups(driver: LetterDriver, pairs: readonly (readonly [number, string])[]): void {
  const letters = pairs.map(([sourceQueue, group], at) =>
    arriving(STORE, { sourceQueue, originSequence: at + 1, isFifo: true, group }),
  );
  driver.run([deliver(driver.index, ...letters)]);
}

test("a full source holds up no letter of another source, and gets its own as it drains", () => {
  const driver = new LetterDriver();
  driver.arrive([1, 2, 1, 2, 1]);
  driver.run([{ op: "set", queue: 1, attributes: ONE_MESSAGE }]);
  driver.send({});
  driver.redrive(back(1, 2));
  driver.step();
  expect([driver.task?.status, driver.listed()]).toEqual(["running", [1, 3, 5]]);
  driver.arrive([1]);
  const remaining = [1, 2, 3].map(() => {
    driver.run([{ op: "purge", queue: 1 }]);
    driver.step();
    return driver.listed();
  });
  expect(remaining).toEqual([[3, 5, 6], [5, 6], [6]]);
  expect(driver.task).toMatchObject({ status: "completed", toMove: 5, moved: 5 });
  expect(driver.task?.left).toBeUndefined();
});

test("a redrive completes when the letters for which it waits are deleted", () => {
  const driver = new LetterDriver({}, ONE_MESSAGE);
  driver.arrive([1, 1]);
  driver.redrive(back(1));
  driver.step();
  expect(driver.task).toMatchObject({ status: "running", moved: 1 });
  driver.run([{ op: "purge", queue: STORE }]);
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: 1 });
});

test("a redrive does not scan its queue again for each letter that a full source accepts", () => {
  const driver = new LetterDriver({}, ONE_MESSAGE);
  for (let batch = 0; batch < 4; batch++) driver.arrive(Array(800).fill(2));
  driver.arrive([1, 1, 1, 1]);
  driver.redrive(back(1, 2));
  for (let entry = 0; entry < 4; entry++) driver.step();
  const moved = [1, 2, 3].map(() => {
    driver.run([{ op: "purge", queue: 1 }]);
    driver.step();
    return driver.task?.moved;
  });
  expect(moved).toEqual([3, 4, 5]);
});

test("a redrive goes on if a destination in another Raft group reports no room, and keeps asking it", () => {
  const driver = new LetterDriver();
  driver.arrive([ALPHA, BETA, 1, ALPHA, BETA]);
  driver.redrive(back(ALPHA, BETA, 1));
  for (let step = 0; step < 3; step++) driver.step();
  expect([driver.task?.moved, requested(driver)]).toEqual([1, [ALPHA, BETA]]);
  driver.step(BETA);
  expect([offered(driver, BETA), requested(driver)]).toEqual([[2, 5], [ALPHA]]);
  driver.step(ALPHA);
  const items = [...itemsOf(STORE, BETA, 2, 5), ...itemsOf(STORE, ALPHA, 1, 4)];
  driver.run([ship(1, items), settle(1, stored, stored, stored, stored)]);
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: 5 });
});

test("each colliding letter is counted once, although earlier letters are offered again", () => {
  const driver = new LetterDriver();
  driver.arrive([ALPHA, ALPHA, ALPHA, 1]);
  driver.deadLetter(2, [{ slot: "s", isUnique: true }]);
  driver.job({ op: "sendJobs", queue: 2, messages: [{ slot: "s", isUnique: true }] });
  driver.redrive(back(ALPHA, 1, 2));
  driver.step(ALPHA);
  const items = itemsOf(STORE, ALPHA, 1, 2, 3);
  driver.run([ship(1, items), settle(1, queueFull, slotConflict, queueFull)]);
  driver.step(ALPHA);
  expect(offered(driver, ALPHA)).toEqual([1, 3]);
  driver.run([ship(2, itemsOf(STORE, ALPHA, 1, 3)), settle(2, stored, stored)]);
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: 3, skipped: 2 });
  expect([driver.task?.left, driver.listed()]).toEqual([undefined, [2, 5]]);
});

test("the postponed letters of a source that is deleted are counted as refused", () => {
  const driver = new LetterDriver({}, ONE_MESSAGE);
  driver.arrive([1, 1, 1, 2]);
  driver.redrive(back(1, 2));
  driver.step();
  driver.run([{ op: "delete", queue: 1 }]);
  driver.step(1);
  driver.run([ship(1, itemsOf(STORE, 1, 2, 3)), settle(1, DELIVERY.noQueue, DELIVERY.noQueue)]);
  driver.step();
  const left = { ...sumLeft(), refused: 2 };
  expect(driver.task).toMatchObject({ status: "completed", moved: 2, left });
});

test("a FIFO letter in flight holds up only the later letters of its source and message group", () => {
  const driver = new LetterDriver(FIFO_QUEUE);
  arriveInGroups(driver, [
    [ALPHA, "g"],
    [BETA, "g"],
    [ALPHA, "g"],
    [ALPHA, "h"],
  ]);
  driver.lease(1, STORE);
  driver.redrive(back(ALPHA, BETA));
  driver.step(BETA, ALPHA);
  expect([offered(driver, ALPHA), offered(driver, BETA)]).toEqual([[4], [2]]);
  driver.advance(30_000);
  driver.step();
  expect(offered(driver, ALPHA)).toEqual([4, 1, 3]);
});

test("FIFO letters that a full destination has sent back leave again in their order", () => {
  const driver = new LetterDriver(FIFO_QUEUE, FIFO_QUEUE);
  driver.arrive([ALPHA, ALPHA, ALPHA, 1], true);
  driver.redrive(back(ALPHA, 1));
  driver.step(ALPHA);
  driver.run([ship(1, itemsOf(STORE, ALPHA, 1, 2)), settle(1, stored, queueFull)]);
  driver.step(ALPHA);
  expect([driver.task?.moved, offered(driver, ALPHA)]).toEqual([2, [2, 3]]);
});

test.each([
  { full: POSTPONED_DESTINATIONS_MAX - 1, moved: 1 },
  { full: POSTPONED_DESTINATIONS_MAX, moved: 0 },
])("a redrive moves $moved letters that follow those of $full full sources", ({ full, moved }) => {
  const driver = new LetterDriver();
  const sources = [...Array.from({ length: full }, (_, at) => 100 + at), 1];
  driver.arrive(sources);
  driver.redrive(back(...sources));
  for (let step = 0; step < full + 2; step++) driver.step();
  expect(driver.task).toMatchObject({ status: "running", moved });
});

test.each([
  { busy: HELD_GROUPS_MAX, moved: 1 },
  { busy: HELD_GROUPS_MAX + 1, moved: 0 },
])("a redrive moves $moved letters that follow $busy busy FIFO groups", ({ busy, moved }) => {
  const driver = new LetterDriver(FIFO_QUEUE, FIFO_QUEUE);
  const groups = Array.from({ length: busy + 1 }, (_, at) => [1, `g${at}`] as const);
  for (const part of [groups.slice(0, 600), groups.slice(600)]) arriveInGroups(driver, part);
  expect([...driver.lease(600, STORE), ...driver.lease(busy - 600, STORE)]).toHaveLength(busy);
  driver.redrive(back(1));
  for (let step = 0; step < 4; step++) driver.step();
  expect(driver.task).toMatchObject({ status: "running", moved });
  driver.advance(30_000);
  for (let step = 0; step < 6; step++) driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: busy + 1 });
});
