/** Tests the roster's counts of batches, its pages and the bounds on its memory. */
import { groupId } from "@kqueuey/base";
import {
  encodeExtend,
  encodeTombstone,
  fencingToken,
  firstLevelWith,
  NO_REQUEST_ID,
  queueId,
  sequence,
} from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { GrantTable, LEASES_MAX } from "./grant-table.ts";
import { WorkQueries } from "./work-queries.ts";
import { ATTEMPTS_MAX, CRASHES_MAX, HOSTS_MAX, WorkerRoster } from "./worker-roster.ts";

const QUEUE = queueId(1);

function startLeader() {
  const log = new ManualLog(groupId(0), firstLevelWith("marksWorkerLeases"));
  const clock = { aheadMs: 0 };
  const deps = { machine: () => log.machine, clusterNow: () => log.machine.now + clock.aheadMs };
  const roster = new WorkerRoster(deps);
  log.write(creationOf(QUEUE, "orders"));
  roster.start();
  const see = (text: string, queue = QUEUE) =>
    roster.onReport(queue, { text, isName: true }, undefined);
  const grant = (name: string, count: number, isWorker = true): void => {
    log.write(sendOf(QUEUE, new Array<string>(count).fill("m")));
    see(name);
    roster.onGrant(name, log.receive(QUEUE, count, isWorker));
  };
  return { log, clock, roster, see, grant, queries: new WorkQueries(roster, deps) };
}

test("one range of acknowledgements is divided between the workers of its grants", () => {
  const { log, grant, queries } = startLeader();
  grant("a:1", 3);
  grant("b:1", 5);
  const leases = [1, 2, 3, 4, 5, 6, 7].map((at) => ({
    sequence: sequence(at),
    token: fencingToken(at),
  }));
  log.write(encoded(encodeTombstone, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases }));
  expect(queries.execute({ kind: "work", queueId: QUEUE })).toMatchObject({
    list: { workers: [{ isBusy: false }, { running: 1 }] },
    work: { runs: 7, hosts: [{ finished: 3 }, { finished: 4 }] },
  });
});

test("a consumer without a name is seen when it extends or acknowledges a lease", () => {
  const { log, roster, queries } = startLeader();
  log.write(sendOf(QUEUE, ["a", "b"]));
  roster.onReport(QUEUE, { text: "key@10.0.0.1", isName: false }, undefined);
  roster.onGrant("key@10.0.0.1", log.receive(QUEUE, 2));
  const leases = [{ sequence: sequence(1), token: fencingToken(1), ms: 30_000 }];
  const command = { requestId: NO_REQUEST_ID, queueId: QUEUE, leases };
  for (const [commands, lastSeenAgoMs] of [
    [[], 1_000],
    [[encoded(encodeExtend, command)], 0],
    [[encoded(encodeTombstone, command)], 0],
  ] as const) {
    log.nowMs += 1_000;
    log.write(...commands);
    expect(queries.execute({ kind: "work", queueId: QUEUE })).toMatchObject({
      list: { workers: [{ lastSeenAgoMs }] },
    });
  }
});

test("the lookup of a holder does not visit the leases of other workers", () => {
  const { log, roster, grant, queries } = startLeader();
  const report = { host: "a", uptimeMs: 0, concurrency: 1, aborted: 0 };
  roster.onReport(QUEUE, { text: "a:1", isName: true }, report);
  grant("a:1", 2);
  grant("b:1", 50);
  const isLeased = vi.spyOn(log.machine, "isLeased");
  const messages = [
    { messageId: log.machine.leases.messageId(QUEUE, 2), sequence: 2, failedAtMs: [] },
  ];
  expect(queries.execute({ kind: "messageWorkers", queueId: QUEUE, messages })).toMatchObject({
    messages: [{ heldBy: { worker: "a:1", isWaiting: true } }],
  });
  expect(isLeased).toHaveBeenCalledTimes(2);
});

test("the messages of a plain receive do not wait for a handler of their process", () => {
  const { log, roster, grant, queries } = startLeader();
  const report = { host: "a", uptimeMs: 0, concurrency: 1, aborted: 0 };
  roster.onReport(QUEUE, { text: "a:1", isName: true }, report);
  grant("a:1", 2);
  grant("a:1", 2, false);
  const messages = [1, 2, 3, 4].map((at) => ({
    messageId: log.machine.leases.messageId(QUEUE, at),
    sequence: at,
    failedAtMs: [],
  }));
  expect(queries.execute({ kind: "messageWorkers", queueId: QUEUE, messages })).toMatchObject({
    messages: [false, true, false, false].map((isWaiting) => ({ heldBy: { isWaiting } })),
  });
});

test("grants beyond the limit are unknown, and ended leases free their memory", () => {
  const usage = { leases: 0 };
  let isLeased = true;
  let mayRevive = true;
  const table = new GrantTable(
    usage,
    () => isLeased,
    () => mayRevive,
  );
  const sequences = new Array<number>(1_000).fill(1);
  for (let firstToken = 0; firstToken <= LEASES_MAX; firstToken += 1_000)
    table.add(undefined, { firstToken, atMs: 0, leaseMs: 0, sequences });
  expect(table.find(0)).toBeDefined();
  expect(table.find(LEASES_MAX)).toBeUndefined();
  isLeased = false;
  expect([table.sweep(), usage.leases]).toEqual([[], 9 * 1_004]);
  mayRevive = false;
  expect([table.sweep(), usage.leases]).toEqual([[], 0]);
});

test("failed attempts, hosts and crashes are bounded, and old hosts and crashes are forgotten", () => {
  const { log, clock, roster, grant, see } = startLeader();
  grant("ada", 1);
  for (let at = 0; at <= 2 * ATTEMPTS_MAX; at++) {
    clock.aheadMs += 1;
    const report = { host: `${at}`, uptimeMs: 0, concurrency: 1, aborted: 0 };
    roster.onReport(QUEUE, { text: "ada", isName: true }, report, [
      { sequence: 1, token: 1, runningMs: 0 },
    ]);
    roster.onFailed(QUEUE, { sequence: 1, token: 1, failure: "", failedAtMs: at });
    if (at <= CRASHES_MAX) roster.onAbandoned(QUEUE, 1, false);
  }
  const id = log.machine.leases.messageId(QUEUE, 1);
  const sought = { messageId: id, sequence: 0, failedAtMs: [0, ATTEMPTS_MAX] };
  expect(roster.workersOfAttempts(QUEUE, [sought])).toEqual([["", "ada"]]);
  const sizes = () => [roster.recordsOf(QUEUE).hosts.size, roster.crashesOf(QUEUE).length];
  expect(sizes()).toEqual([HOSTS_MAX, CRASHES_MAX]);
  clock.aheadMs = 600_000;
  see("ada");
  expect(sizes()).toEqual([0, 0]);
});

test("a worker that reports its crash is neither listed nor counted, and its crash counts once", () => {
  const { roster, grant, queries } = startLeader();
  grant("a:1", 2);
  grant("a:2", 1);
  for (const token of [1, 2]) roster.onAbandoned(QUEUE, token, false);
  expect(queries.execute({ kind: "work", queueId: QUEUE })).toMatchObject({
    list: { workers: [{ name: "a:2" }] },
    work: { crashes: [{ worker: "a:1" }] },
  });
  expect(queries.metricsOf(QUEUE).workers).toBe(1);
});

test("a group's workers are paged by queue", () => {
  const { log, see, queries } = startLeader();
  log.write(creationOf(queueId(2), "mail"));
  see("ada", queueId(2));
  for (let name = 0; name < 1_500; name++) see(`${name}`);
  const page = (afterQueue: number) =>
    queries.execute({ kind: "groupWorkers", afterQueue, afterName: "" });
  expect(page(0)).toMatchObject({ lists: [{ queue: "orders" }], nextAfterQueue: 1 });
  expect(page(0)).toHaveProperty("lists.0.workers.length", 1_001);
  expect(page(1)).toMatchObject({ lists: [{ queue: "mail" }], nextAfterQueue: 0 });
});
