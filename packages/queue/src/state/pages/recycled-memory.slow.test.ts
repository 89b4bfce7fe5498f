/**
 * New pages reuse the memory of purged pages without clearing it. Tests that stale positions never appear as messages.
 */

import { groupId, logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import { Driver, driverAtLevel, resumed } from "../../../test/driver.ts";
import { FIFO, HOUR, MOVED, PLAIN, populatedDriver, send } from "../../../test/fixtures.ts";
import { queueId } from "../../format/ids.ts";
import type { QueueMachine } from "../../machine.ts";

const deadLetter = { queueId: queueId(99), group: groupId(7), maximumReceives: 1 };
const QUEUES = Array.from({ length: 30 }, (_, i) => 100 + i);

function receive(queue: number, visibilityMs: number): TestCommand {
  return { op: "receive", queue, limit: 32, visibilityMs };
}

/** Creates a machine whose spare page memory is full of the stale messages that `fill` produced. */
function withRecycledMemory(
  attributes: object,
  fill: (queue: number) => readonly TestCommand[],
): Driver {
  // Only the replay of an earlier level frees a page whose messages are still dead letters in the outbox.
  const driver = "deadLetter" in attributes ? driverAtLevel(5) : new Driver();
  driver.run(QUEUES.map((queue) => ({ op: "create", queue, attributes })));
  driver.run(QUEUES.flatMap(fill));
  driver.run(QUEUES.map((queue) => ({ op: "delete", queue })));
  driver.machine.sweep(QUEUES.length);
  expect(driver.machine.memory().spareBytes).toBeGreaterThan(QUEUES.length * 16 * 24);
  return driver;
}

/** Collects everything that the machine's views expose. */
function observe(machine: QueueMachine): unknown {
  const orders = ["all", "ready", "delayed", "in-flight", "next"] as const;
  const bodies: string[] = [];
  machine.forEachLiveBody((...body) => bodies.push(body.join()));
  const range = { from: logIndex(0), upTo: logIndex(1_000) };
  machine.visitLiveBodies(range, (...body) => bodies.push(body.join()));
  const queues = machine
    .queueIds()
    .map((id) => [
      machine.describe(id),
      machine.oldestSecond(id),
      orders.map((order) => machine.peek(id, { order, after: 0, limit: 1_000 })),
    ]);
  return [machine.stateHash(), machine.checkInvariants(), bodies.sort(), queues];
}

test.each<[string, object, (queue: number) => readonly TestCommand[]]>([
  ["ready", {}, (queue) => [send(queue, 16)]],
  ["delayed", {}, (queue) => [send(queue, 16, { delayMs: HOUR })]],
  ["in flight", {}, (queue) => [send(queue, 16), receive(queue, HOUR)]],
  ["redelivered", {}, (queue) => [send(queue, 16), receive(queue, 0)]],
  ["in the outbox", { deadLetter }, (queue) => [send(queue, 16), receive(queue, 0)]],
])("recycled memory of messages that were %s exposes no stale message", (_, attributes, fill) => {
  const driver = withRecycledMemory(attributes, fill);
  const both = [driver, resumed(driver)] as const;
  const expectSame = (): void => {
    const [a, b] = both.map(({ machine, bodies }) => [bodies, observe(machine)]);
    expect(a).toEqual(b);
  };
  for (const each of both) populatedDriver(each);
  expectSame();
  for (const each of both) {
    each.run([
      { op: "set", queue: FIFO, attributes: { delayMs: 5 } },
      { op: "startMove", queue: PLAIN, task: 5, destination: MOVED },
    ]);
    each.run([], 5_000);
  }
  expectSame();
  for (const each of both) {
    each.machine.endLeases();
    each.run([{ op: "purge", queue: PLAIN }]);
    each.run([], 100 * HOUR);
  }
  expectSame();
});
