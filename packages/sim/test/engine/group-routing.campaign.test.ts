/** Tests calls to data groups on real engines: through nodes without a replica, and with pauses and partitions. */
import { groupId, must } from "@kqueuey/base";
import { type EngineReply, type Granted, isFreshGrant, undoGrantCommand } from "@kqueuey/replica";
import { decodeFrame, METADATA_LAG_MS_MAX } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import {
  createOf,
  GROUP,
  QUEUE,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import { type Frame, ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const SENT = { kind: "outcome", outcome: { kind: "sent" } };
const BEHIND = { code: "UNAVAILABLE", message: expect.stringContaining("metadata") };

/** Starts four nodes, and creates a queue in a group of which `outsider`, a follower in group 0, has no replica. */
function start() {
  const cluster = ScriptedCluster.stopped(4, WITH_GROUPS);
  const { nodes } = cluster;
  for (const node of nodes) node.start();
  const isReady = ({ engine }: ScriptedNode): boolean =>
    engine.layout?.groups.filter(({ state }) => state === "active").length === 4 &&
    engine.unreadyReason() === undefined;
  expect(cluster.pass(60_000, () => nodes.every(isReady))).toBe(true);
  const outsider = must(
    nodes.findLast((node) => node !== cluster.leaderNode),
    "a follower",
  );
  const { id: group } = must(
    outsider.engine.layout?.groups.find((each) => !each.nodes.includes(outsider.id)),
    "a group without a replica on the node",
  );
  const leaderOf = (): ScriptedNode => must(nodes[outsider.engine.leaderOf(group) - 1], "a leader");
  const call = (request: Parameters<typeof cluster.call>[1]): EngineReply | undefined =>
    cluster.call(outsider, request, group);
  expect(call(createOf(QUEUE, "orders"))).toMatchObject({ outcome: { kind: "done" } });
  /** Commits an entry in group 0, as the revocation of a key does. */
  const changeMetadata = (): void => {
    const reply = cluster.call(must(cluster.leaderNode, "a leader"), createOf(QUEUE, "other"));
    expect(reply?.kind).toBe("outcome");
  };
  return { cluster, outsider, group, leaderOf, call, changeMetadata };
}

function granted(reply: EngineReply | undefined): Granted["grant"] {
  if (reply?.kind !== "granted") throw new Error(`expected a grant: ${JSON.stringify(reply)}`);
  return reply.grant;
}

function isMetadataTraffic({ bytes }: Frame): boolean {
  const frame = decodeFrame(bytes);
  return frame?.kind === "raft" && frame.packets.some(({ group }) => group === GROUP);
}

describe("calls to a data group", () => {
  test("a node without a replica forwards a call to the leader in one hop", () => {
    const { cluster, outsider, group, leaderOf, call } = start();
    const hops: number[][] = [];
    cluster.delivers = ({ from, to, bytes }) => {
      if (decodeFrame(bytes)?.kind === "request") hops.push([from.id, to.id]);
      return true;
    };
    expect(outsider.engine.replica(group)).toBeUndefined();
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
    expect(hops).toEqual([[outsider.id, leaderOf().id]]);
    expect(outsider.engine.leaderOf(groupId(99))).toBe(0);
  });

  test("a call that was forwarded to a paused leader is completed by its successor", () => {
    const { leaderOf, call } = start();
    const paused = leaderOf();
    paused.pause();
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
    expect(leaderOf()).not.toBe(paused);
  });

  test("a node without a replica undoes a grant, and finds a grant stale after a pause", () => {
    const { cluster, outsider, group, call } = start();
    const isFresh = (grant: Granted["grant"]): boolean =>
      isFreshGrant(grant, outsider.engine.clusterNow(group, cluster.now));
    call(sendOf(QUEUE));
    call({ kind: "command", command: undoGrantCommand(granted(call(receiveOf(QUEUE)))) });
    const grant = granted(call(receiveOf(QUEUE)));
    expect([...grant.receiveCounts]).toEqual([1]);
    expect(isFresh(grant)).toBe(true);
    outsider.pause();
    cluster.pass(grant.leaseMs / 2 + 100);
    expect(isFresh(grant)).toBe(false);
  });

  test("a new leader's report that was delayed by a pause does not set the clock back", () => {
    const { cluster, outsider, group, leaderOf } = start();
    const old = leaderOf();
    outsider.pause();
    old.engine.schedule(() => old.engine.replica(group)?.raft.stepDownFor("shutdown"));
    cluster.pass(1_000);
    cluster.delivers = ({ to }) => to !== outsider;
    cluster.pass(5_000);
    outsider.resume();
    cluster.pass(10);
    expect(leaderOf()).not.toBe(old);
    const [own = 0, leaders = 0] = [outsider, leaderOf()].map(({ engine }) =>
      engine.clusterNow(group, cluster.now),
    );
    expect(Math.abs(leaders - own)).toBeLessThan(100);
  });

  test("calls succeed and nodes stay ready while group 0 has no leader", () => {
    const { cluster, call } = start();
    cluster.delivers = (frame) => !isMetadataTraffic(frame);
    expect(cluster.pass(10_000, () => cluster.leaderNode === undefined)).toBe(true);
    cluster.pass(2 * METADATA_LAG_MS_MAX);
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
    expect(cluster.nodes.flatMap(({ engine }) => engine.unreadyReason() ?? [])).toEqual([]);
  });
});

describe("the metadata lag check", () => {
  test("a node that is cut off from group 0 alone refuses calls until it has caught up", () => {
    const { cluster, outsider, call, changeMetadata } = start();
    cluster.delivers = (frame) => frame.to !== outsider || !isMetadataTraffic(frame);
    changeMetadata();
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
    cluster.pass(METADATA_LAG_MS_MAX + 500);
    expect(call(sendOf(QUEUE))).toMatchObject(BEHIND);
    expect(outsider.engine.unreadyReason()).toBeDefined();
    cluster.delivers = () => true;
    expect(cluster.pass(10_000, () => outsider.engine.unreadyReason() === undefined)).toBe(true);
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
  });

  test("a resumed node refuses calls although it has received only reports from before the change", () => {
    const { cluster, outsider, call, changeMetadata } = start();
    outsider.pause();
    cluster.pass(600);
    cluster.delivers = ({ to }) => to !== outsider;
    changeMetadata();
    cluster.pass(METADATA_LAG_MS_MAX);
    outsider.resume();
    expect(call(sendOf(QUEUE))).toMatchObject(BEHIND);
    cluster.delivers = (frame) => frame.to !== outsider || !isMetadataTraffic(frame);
    cluster.pass(600);
    expect(call(sendOf(QUEUE))).toMatchObject(BEHIND);
    cluster.delivers = () => true;
    expect(cluster.pass(10_000, () => outsider.engine.isMetadataCurrent)).toBe(true);
  });

  test("a restarted node refuses calls at once if it has missed a change", () => {
    const { cluster, outsider, group, call, changeMetadata } = start();
    outsider.kill();
    changeMetadata();
    cluster.delivers = (frame) => frame.to !== outsider || !isMetadataTraffic(frame);
    outsider.start();
    expect(cluster.pass(1_000, () => outsider.engine.leaderOf(group) !== 0)).toBe(true);
    cluster.pass(100);
    expect(call(sendOf(QUEUE))).toMatchObject(BEHIND);
  });

  test("a restarted leader refuses calls until it has again applied a change that only it knew to be committed", () => {
    const { cluster, group, changeMetadata } = start();
    const leader = must(cluster.leaderNode, "a leader");
    const applied = (): number => leader.engine.replica(GROUP)?.machine.appliedIndex ?? 0;
    const before = applied();
    cluster.delivers = ({ from }) => from !== leader || applied() === before;
    changeMetadata();
    const changed = applied();
    leader.kill();
    cluster.delivers = (frame) => !isMetadataTraffic(frame);
    leader.start();
    cluster.pass(1_000);
    expect(applied()).toBeLessThan(changed);
    expect(cluster.call(leader, sendOf(QUEUE), group)).toMatchObject(BEHIND);
    cluster.delivers = () => true;
    expect(cluster.pass(10_000, () => leader.engine.isMetadataCurrent)).toBe(true);
    expect(applied()).toBeGreaterThanOrEqual(changed);
  });

  test("a restarted leader serves calls after its successor has discarded its uncommitted entries", () => {
    const { cluster } = start();
    const leader = must(cluster.leaderNode, "a leader");
    const lastIndex = (): number => leader.engine.replica(GROUP)?.raft.lastIndex ?? 0;
    cluster.delivers = ({ from }) => from !== leader;
    for (const name of ["one", "two", "three", "four", "five"]) {
      leader.engine.call(GROUP, createOf(QUEUE, name), () => {});
      cluster.pass(20);
    }
    const uncommitted = lastIndex();
    leader.kill();
    cluster.delivers = () => true;
    expect(cluster.pass(10_000, () => cluster.leaderNode !== undefined)).toBe(true);
    leader.start();
    expect(cluster.pass(10_000, () => leader.engine.isMetadataCurrent)).toBe(true);
    expect(lastIndex()).toBeLessThan(uncommitted);
  });

  test("the nodes serve again after all of them were paused or restarted", () => {
    const { cluster, call } = start();
    const { nodes } = cluster;
    const areReady = (): boolean => nodes.every(({ engine }) => !engine.unreadyReason());
    for (const node of nodes) node.pause();
    cluster.pass(2 * METADATA_LAG_MS_MAX);
    for (const node of nodes) node.resume();
    expect(cluster.pass(10_000, areReady)).toBe(true);
    for (const node of nodes) node.kill();
    for (const node of nodes) node.start();
    expect(cluster.pass(10_000, areReady)).toBe(true);
    expect(call(sendOf(QUEUE))).toMatchObject(SENT);
  });
});
