/** Tests real engines that run only when they are woken or have slept for as long as they asked. */
import { must } from "@kqueuey/base";
import {
  encodeReceive,
  encodeTombstone,
  fencingToken,
  NO_REQUEST_ID,
  sequence,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { encoded, HEAD_START_MS, TICK_EVERY_MS } from "@kqueuey/replica/testing";
import { expect, test, vi } from "vitest";
import { GROUP, QUEUE, receiveOf, sendOf } from "../../../replica/test/engine-inputs.ts";
import { resultOf } from "../../../replica/test/job-commands.ts";
import { LOW_LIMITS, runningCluster, ScriptedCluster } from "../harness/scripted-cluster.ts";

const MANY_WAITS = 5_000;

function idleCluster(): ReturnType<typeof runningCluster> {
  const limits = { ...LOW_LIMITS.limits, waitingPollsMax: MANY_WAITS };
  const running = runningCluster({ limits, callsMax: 2 * MANY_WAITS }, { sleeps: true });
  const { nodes } = running.cluster;
  const isQuiescent = (): boolean => nodes.every(({ engine }) => engine.isQuiescent);
  expect(running.cluster.pass(20_000, isQuiescent)).toBe(true);
  return running;
}

/** Sends a message, and returns a request that waits for its end. */
function sendAndLookUp(running: ReturnType<typeof idleCluster>, waitMs: number): EngineRequest {
  const { cluster, leader } = running;
  const reply = cluster.call(leader, sendOf(QUEUE));
  if (reply?.kind !== "outcome" || reply.outcome.kind !== "sent")
    throw new Error("expected a send");
  const { machine } = must(leader.engine.replica(GROUP), "a replica");
  return resultOf(machine, { queueId: QUEUE, sequence: reply.outcome.firstSequence }, waitMs);
}

test("idle nodes run a fraction as often as busy ones, and keep their leader", () => {
  const { cluster, leader } = idleCluster();
  const { term } = must(leader.engine.replica(GROUP), "a replica").role;
  const spies = cluster.nodes.map(({ engine }) => vi.spyOn(engine, "run"));
  cluster.pass(10_000);
  for (const { mock } of spies) {
    const times = new Set(mock.calls.map(([nowMs]) => nowMs));
    expect(times.size).toBeLessThan(10_000 / TICK_EVERY_MS / 3);
  }
  expect(leader.engine.replica(GROUP)?.role).toMatchObject({ role: "leader", term });
});

test.each([
  { electionTimeoutMinMs: 600, intervalMs: 200 },
  { electionTimeoutMinMs: 300, intervalMs: 100 },
  { electionTimeoutMinMs: 120, intervalMs: 40 },
])(
  "with an election timeout of $electionTimeoutMinMs ms, a quiescent leader stretches a heartbeat of 40 ms to $intervalMs ms",
  ({ electionTimeoutMinMs, intervalMs }) => {
    const cluster = ScriptedCluster.stopped(
      3,
      { raft: { heartbeatMs: 40, electionTimeoutMinMs } },
      { sleeps: true },
    );
    for (const node of cluster.nodes) node.start();
    cluster.pass(5_000);
    const sleeps = vi.spyOn(must(cluster.leaderNode, "a leader").engine, "sleepMs");
    cluster.pass(2_000);
    const longestMs = Math.max(...sleeps.mock.results.map(({ value }) => Number(value)));
    expect(longestMs).toBe(Math.max(40, intervalMs - HEAD_START_MS));
  },
);

test("a write to group 0 makes every node tick again", () => {
  const { cluster, followers } = idleCluster();
  cluster.call(followers[0], sendOf(QUEUE));
  expect(cluster.nodes.map(({ engine }) => engine.sleepMs())).toEqual([10, 10, 10]);
});

test.each([0, 130])("empty polls that wait %i ms leave the nodes quiescent", (waitMs) => {
  const { cluster } = idleCluster();
  for (const node of cluster.nodes) {
    expect(cluster.call(node, receiveOf(QUEUE, waitMs))).toMatchObject({ grant: { count: 0 } });
    expect(cluster.nodes.map(({ engine }) => engine.isQuiescent)).toEqual([true, true, true]);
  }
});

test("a quiescent leader grants a forwarded receive without waiting for a tick", () => {
  const { cluster, leader, followers } = idleCluster();
  cluster.call(leader, sendOf(QUEUE));
  expect(cluster.pass(5_000, () => leader.engine.isQuiescent)).toBe(true);
  const calledMs = cluster.now;
  expect(cluster.call(followers[0], receiveOf(QUEUE))).toMatchObject({ grant: { count: 1 } });
  expect(cluster.now).toBe(calledMs);
});

test.each([2_030, 4_070, 4_330])(
  "an idle leader redelivers a lease of %i ms on time",
  (leaseMs) => {
    const { cluster, leader } = idleCluster();
    cluster.call(leader, sendOf(QUEUE));
    const receive = { requestId: NO_REQUEST_ID, queueId: QUEUE, limit: 1, maxBytes: 1_000 };
    const command = encoded(encodeReceive, { visibilityTimeoutMs: leaseMs, ...receive });
    cluster.call(leader, { kind: "receive", command, waitMs: 0 });
    const leasedMs = cluster.now;
    expect(cluster.call(leader, receiveOf(QUEUE, 5_000))).toMatchObject({ grant: { count: 1 } });
    expect(cluster.now - leasedMs - leaseMs).toBeLessThanOrEqual(TICK_EVERY_MS);
  },
);

test.each([3_050, 3_300])("a quiescent leader ends a long poll of %i ms on time", (waitMs) => {
  const { cluster, leader } = idleCluster();
  const untilMs = cluster.now + waitMs;
  expect(cluster.call(leader, receiveOf(QUEUE, waitMs))).toMatchObject({ grant: { count: 0 } });
  expect(leader.engine.isQuiescent).toBe(true);
  expect(cluster.now - untilMs).toBeLessThanOrEqual(TICK_EVERY_MS);
});

test("a waiting poll does not shorten a quiescent leader's sleep", () => {
  const { cluster, leader } = idleCluster();
  leader.engine.call(GROUP, receiveOf(QUEUE, 20_000), () => {});
  const sleeps = vi.spyOn(leader.engine, "sleepMs");
  cluster.pass(2_000);
  const longestMs = Math.max(...sleeps.mock.results.map(({ value }) => Number(value)));
  expect(longestMs).toBe(200 - HEAD_START_MS);
  expect(leader.engine.replica(GROUP)?.waitingPolls).toBe(1);
});

test.each([3_050, 3_150, 3_300])(
  "a quiescent leader ends a wait of %i ms for a result on time",
  (waitMs) => {
    const running = idleCluster();
    const { cluster, leader } = running;
    const request = sendAndLookUp(running, waitMs);
    const untilMs = cluster.now + waitMs;
    expect(cluster.call(leader, request)).toMatchObject({ result: { status: "waiting" } });
    expect(cluster.now - untilMs).toBeLessThanOrEqual(TICK_EVERY_MS);
  },
);

test("a leader does not sleep while it has many watched messages to check", () => {
  const running = idleCluster();
  const { cluster, leader } = running;
  const request = sendAndLookUp(running, 20_000);
  const replies: EngineReply[] = [];
  for (let i = 0; i < MANY_WAITS; i++)
    leader.engine.call(GROUP, request, (reply) => replies.push(reply));
  const reply = cluster.call(leader, receiveOf(QUEUE));
  if (reply?.kind !== "granted") throw new Error("expected a grant");
  cluster.pass(2_000);
  expect(replies).toEqual([]);

  const leases = [
    {
      sequence: sequence(reply.grant.sequences[0] ?? 0),
      token: fencingToken(reply.grant.tokens[0] ?? 0),
    },
  ];
  const command = encoded(encodeTombstone, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases });
  cluster.call(leader, { kind: "command", command });
  expect(replies.length).toBeLessThan(MANY_WAITS);
  expect(leader.engine.replica(GROUP)?.pollDeadlineMs).toBeLessThanOrEqual(cluster.now);
  expect(cluster.pass(30 * TICK_EVERY_MS, () => replies.length === MANY_WAITS)).toBe(true);
});

test("idle followers replace a leader that has stalled", () => {
  const { cluster, leader, followers } = idleCluster();
  leader.pause();
  const isReplaced = (): boolean =>
    followers.some(({ engine }) => engine.replica(GROUP)?.isServing === true);
  expect(cluster.pass(5_000, isReplaced)).toBe(true);
});
