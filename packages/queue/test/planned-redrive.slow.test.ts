/** Tests the move tasks that have a plan, and the retries that name their destination. */

import { expect, test } from "vitest";
import {
  DELIVERY,
  type LeftCounts,
  queueId,
  type RedrivePlan,
  type Route,
  SELECTED_SOURCES_MAX,
  sumLeft,
  validateCommand,
} from "../src/index.ts";
import { encodeCommand } from "./commands.ts";
import { send } from "./fixtures.ts";
import { encodeJobCommand, FIFO_QUEUE } from "./job-driver.ts";
import { from, LetterDriver, STORE } from "./letter-driver.ts";
import { itemsOf, recall, settle, ship } from "./transfer-commands.ts";

const [GONE, REMOTE] = [98, 99];
const { stored, omitted, full } = DELIVERY;

/** Returns the routes that take the letters of each queue back to it. */
function back(...queues: readonly number[]): RedrivePlan["routes"] {
  return queues.map((queue) => ({ source: from(queue), to: queueId(queue) }));
}

function route(queue: number, to: Route): RedrivePlan["routes"][number] {
  return { source: from(queue), to };
}

function left(counts: Partial<LeftCounts>): LeftCounts {
  return { ...sumLeft(), ...counts };
}

test("a redrive continues past every message that it cannot return, and counts each reason", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 1);
  driver.lease(1, STORE);
  driver.run([send(STORE, 2)]);
  driver.arrive([GONE, GONE, GONE]);
  driver.deadLetter(2, 4);
  driver.deadLetter(1, [{ slot: "s", isUnique: true }, {}, {}]);
  driver.send({ slot: "s", isUnique: true });
  const routes = [...back(1), route(2, "not-allowed"), route(GONE, "source-deleted")];
  driver.redrive({ routes, rest: "not-dead-letter" });
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", toMove: 4, moved: 2, skipped: 1 });
  expect(driver.task?.left).toEqual(
    left({ busy: 1, "not-dead-letter": 2, "source-deleted": 3, "not-allowed": 4 }),
  );
  expect([driver.depth(1), driver.counts()]).toEqual([[3, 0, 0], { 0: 2, 1: 2, 2: 4, [GONE]: 3 }]);
});

test("a redrive neither moves nor counts the letters of other sources, or those that arrived after the count", () => {
  const driver = new LetterDriver();
  driver.deadLetter(2, 1);
  driver.deadLetter(1, 5);
  driver.redrive({ routes: back(1), before: 4 });
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", toMove: 2, moved: 2 });
  expect([driver.task?.left, driver.listed()]).toEqual([undefined, [1, 4, 5, 6]]);
});

test("a redrive of a whole queue also takes the messages that record no source", () => {
  const driver = new LetterDriver();
  driver.run([send(STORE, 1)]);
  driver.deadLetter(1, 1);
  driver.redrive({ rest: queueId(1) });
  driver.step();
  expect([driver.task?.status, driver.depth(1), driver.counts()]).toEqual([
    "completed",
    [2, 0, 0],
    {},
  ]);
});

test("a redrive counts what it leaves over several entries, and reports it only at the end", () => {
  const driver = new LetterDriver();
  driver.run([send(STORE, 750), send(STORE, 750)]);
  driver.deadLetter(1, 1);
  driver.redrive({ routes: back(1), rest: "not-dead-letter" });
  const reports = [1, 2, 3].map(() => {
    driver.step();
    return [driver.task?.moved, driver.task?.left?.["not-dead-letter"]];
  });
  expect(reports).toEqual([
    [0, undefined],
    [1, undefined],
    [1, 1_500],
  ]);
});

test("a source that is deleted during a redrive does not stop it, and its successor gets nothing", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 2);
  driver.deadLetter(2, 1);
  driver.redrive({ routes: back(1, 2) });
  driver.run([
    { op: "delete", queue: 1 },
    { op: "create", queue: 5, name: "q1", attributes: {} },
  ]);
  driver.step(1);
  expect(driver.counts()).toEqual({ 1: 2 });
  driver.run([recall(itemsOf(STORE, 1, 1, 2))]);
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: 1, left: left({ refused: 2 }) });
  expect([driver.depth(STORE), driver.depth(5)]).toEqual([
    [2, 0, 0],
    [0, 0, 0],
  ]);
});

test.each([
  { destination: undefined, task: { status: "completed", left: left({ refused: 2 }) } },
  { destination: 1, task: { status: "failed", failure: "queue-gone" } },
])(
  "a redrive with the destination $destination is $task.status if its only queue has the wrong type",
  ({ destination, task }) => {
    const driver = new LetterDriver({}, FIFO_QUEUE);
    driver.arrive([1, 1]);
    driver.redrive({ routes: back(1) }, destination);
    driver.step();
    expect([driver.task, driver.counts()]).toMatchObject([task, { 1: 2 }]);
  },
);

test("no letter of a FIFO group overtakes one that was refused, and those of other sources keep their order", () => {
  const driver = new LetterDriver(FIFO_QUEUE);
  driver.arrive([REMOTE, GONE, REMOTE, GONE], true);
  driver.redrive({ routes: back(REMOTE, GONE) });
  driver.step(REMOTE, GONE);
  const items = [REMOTE, GONE, REMOTE].flatMap((target, at) => itemsOf(STORE, target, at + 1));
  driver.run([ship(1, items), settle(1, omitted, full, omitted)]);
  driver.step();
  const waiting = [REMOTE, GONE].map((target) =>
    Array.from(driver.machine.transfers.messages({ source: STORE, target }), (m) => m.sequence),
  );
  expect(waiting).toEqual([[1, 3], []]);
  driver.run([ship(2, itemsOf(STORE, REMOTE, 1, 3)), settle(2, stored, stored)]);
  driver.step();
  expect(driver.task).toMatchObject({ status: "completed", moved: 2, left: left({ refused: 2 }) });
  expect(driver.listed({ order: "ready" })).toEqual([2, 4]);
});

test("a retry with a destination takes a message without a source, unless it waits for its slot", () => {
  const driver = new LetterDriver();
  driver.job({ op: "sendJobs", queue: STORE, messages: [{ slot: "s" }] });
  driver.lease(1, STORE);
  driver.job({ op: "sendJobs", queue: STORE, messages: [{ slot: "s" }, { slot: "t" }] });
  const retry = (message: number, destination?: number): unknown =>
    driver.job({ op: "changeMessage", queue: STORE, action: "retry", message, destination })[
      "result"
    ];
  expect([retry(3), retry(2, 1), retry(3, 1)]).toEqual([
    "not-dead-letter",
    "not-dead-letter",
    "retried",
  ]);
  expect(driver.depth(1)).toEqual([1, 0, 0]);
});

test("a plan with a source filter or a source without an id, and a cancellation with a destination, are malformed", () => {
  const plan = { before: 1, routes: back(1), rest: undefined };
  const start = { op: "startMove", queue: STORE, task: 1, plan } as const;
  const commands = [
    encodeCommand(start),
    encodeCommand({ ...start, source: 1 }),
    encodeCommand({ ...start, plan: { ...plan, routes: [route(0, "not-allowed")] } }),
    encodeJobCommand({
      op: "changeMessage",
      queue: 1,
      action: "cancel",
      message: 1,
      destination: 2,
    }),
  ];
  expect(commands.map((command) => validateCommand(command).ok)).toEqual([
    true,
    false,
    false,
    false,
  ]);
});

test("a plan with the maximum number of routes is applied and checkpointed", () => {
  const driver = new LetterDriver();
  driver.deadLetter(1, 1);
  const sources = Array.from({ length: SELECTED_SOURCES_MAX }, (_, at) => at + 1);
  driver.redrive({ routes: sources.map((id) => route(id, queueId(2))) });
  driver.step();
  expect([driver.task?.status, driver.depth(2)]).toEqual(["completed", [1, 0, 0]]);
});
