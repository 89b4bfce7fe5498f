/** Tests the order of peeked messages and the bounds on the work and the size of one peek. */
import { groupId, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import { Driver } from "../../../test/driver.ts";
import { send } from "../../../test/fixtures.ts";
import {
  appendMessage,
  detach,
  openPage,
  putDelayed,
  putLeased,
  putReady,
} from "../../apply/messages/state-transitions.ts";
import { joinTenant } from "../../apply/order/fair.ts";
import { queueId } from "../../format/ids.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import { Core } from "../../state/core.ts";
import { QueueState } from "../../state/queue.ts";
import { peek } from "./peek-view.ts";

function setUp(): { readonly core: Core; readonly queue: QueueState } {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  core.addQueue(queue);
  return { core, queue };
}

test("one peek finds a delayed message after 200,000 ready ones", () => {
  const { core, queue } = setUp();
  for (let sent = 0; sent <= 200_000; sent++) {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    if (sent < 200_000) putReady(core, page, position);
    else putDelayed(core, page, position, 5_000);
  }
  const peeked = peek(core, queue.id, { order: "delayed", after: 0, limit: 1 });
  expect(peeked?.messages.map(({ sequence }) => sequence)).toEqual([200_001]);
});

test("a peek stops after 200,000 positions and pages, and the next one continues from its cursor", () => {
  const { core, queue } = setUp();
  for (let sent = 0; sent < 400 * 512; sent++) {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    if (position > 0) putReady(core, page, position);
    else putDelayed(core, page, position, 5_000);
  }
  const peeked = (after: number): unknown => {
    const found = peek(core, queue.id, { order: "delayed", after, limit: 1_000 });
    return [found?.messages.length, found?.nextAfter];
  };
  expect(peeked(0)).toEqual([390, 390 * 512]);
  expect(peeked(390 * 512)).toEqual([10, undefined]);
});

test("one peek finds the next messages to be received among 200,000 grouped messages", () => {
  const { core, queue } = setUp();
  const send = (group: number): void => {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    joinTenant(core, page, position, new Uint32Array([group, 0, 0, 0]));
    putReady(core, page, position);
  };
  const next = (): unknown => {
    const peeked = peek(core, queue.id, { order: "next", after: 0, limit: 3 });
    return peeked?.messages.map(({ sequence }) => sequence);
  };
  for (let sent = 0; sent < 200_000; sent++) send(1);
  expect(next()).toEqual([1, 2, 3]);
  send(2);
  queue.attributes = { ...queue.attributes, fairness: { inFlightMin: 1, inFlightPercent: 1 } };
  const page = must(queue.find(1), "the first page");
  core.pool.ensureLeasePlane(page);
  detach(core, page, 0);
  page.setLease(0, { token: 1, leaseMs: 1_000, firstReceived: 1, count: 1 });
  putLeased(core, page, 0, 1_000);
  expect(next()).toEqual([200_001, 2, 3]);
});

test("the order 'next' interleaves grouped and ungrouped messages in send order", () => {
  const { core, queue } = setUp();
  for (const group of [0, 0, 1, 0, 2, 1, 0, 0]) {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    if (group > 0) joinTenant(core, page, position, new Uint32Array([group, 0, 0, 0]));
    putReady(core, page, position);
  }
  const peeked = peek(core, queue.id, { order: "next", after: 0, limit: 10 });
  expect(peeked?.messages.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
});

test.each(["next", "all"] as const)(
  "a peek in the order '%s' returns at most 4 MiB of bodies",
  (order) => {
    const { core, queue } = setUp();
    const body = { entry: 1, offset: 16, sizeClass: sizeClassOf(1_048_576) };
    for (let sent = 0; sent < 6; sent++) {
      const page = openPage(core, queue, 6, 0);
      putReady(core, page, appendMessage(core, page, body));
    }
    const peeked = peek(core, queue.id, { order, after: 0, limit: 10 });
    expect(peeked?.messages.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 4]);
  },
);

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

test.each<[string, object, TestCommand]>([
  ["", {}, send(1, 3)],
  [
    "FIFO ",
    { fifo: FIFO },
    { op: "sendFifo", queue: 1, messages: ["a", "a", "b"].map(fifoMessage) },
  ],
])(
  "the order 'next' omits messages of a %squeue that have reached their maximum receive count",
  (_, kind, sent) => {
    const driver = new Driver();
    const receive = { op: "receive", queue: 1, limit: 1, visibilityMs: 10 } as const;
    const deadLetter = { queueId: queueId(2), group: groupId(0), maximumReceives: 1 };
    driver.run([{ op: "create", queue: 1, attributes: kind }, sent, receive], 1_000);
    driver.run(
      [
        { op: "create", queue: 2, attributes: kind },
        { op: "set", queue: 1, attributes: { deadLetter } },
      ],
      2_000,
    );
    const peeked = driver.machine.peek(queueId(1), { order: "next", after: 0, limit: 3 });
    const [grant] = driver.run([{ ...receive, limit: 3 }]);
    expect(peeked?.messages.map(({ sequence }) => sequence)).toEqual(grant?.["sequences"]);
    expect(driver.machine.available(queueId(2))).toBe(1);
  },
);

function fifoMessage(group: string, i: number) {
  return { size: 0, group, deduplicationId: `${i}` };
}

test("the order 'next' says that it gave up among messages without attempts left", () => {
  const { core, queue } = setUp();
  core.addQueue(new QueueState(queueId(2)));
  const deadLetter = { queueId: queueId(2), group: groupId(0), maximumReceives: 1 };
  queue.attributes = { ...queue.attributes, deadLetter };
  for (let sent = 0; sent <= 200_000; sent++) {
    const page = openPage(core, queue, 512, 0);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    core.pool.ensureLeasePlane(page);
    if (sent < 200_000)
      page.setLease(position, { token: 1, leaseMs: 1, firstReceived: 1, count: 1 });
    putReady(core, page, position);
  }
  const peeked = peek(core, queue.id, { order: "next", after: 0, limit: 1 });
  expect(peeked).toEqual({ messages: [], hasGivenUp: true });
});
