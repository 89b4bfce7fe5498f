/** Tests the migration of older data, and how a node treats peers of older releases. */

import { groupId, must } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeReserveQueue,
  LEVEL_MIN,
  NO_REQUEST_ID,
  queueId,
} from "@kqueuey/queue";
import { candidateGroups } from "@kqueuey/replica";
import { encoded, isFeaturesFrame } from "@kqueuey/replica/testing";
import { expect, test } from "vitest";
import {
  createOf,
  GROUP,
  QUEUE,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import { putScheduleOf } from "../../../replica/test/job-commands.ts";
import { runningCluster, ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const BOTH_WAYS = /stop all nodes .* rolling upgrade to [\d.]+ and run kqueuey cluster upgrade/;

/** Returns a cluster with one message at an old level. Nodes that start afterwards run the current release. */
function oldCluster(level: number): ReturnType<typeof runningCluster> {
  const config = { pinnedLevel: level, placement: { isDisabled: level < 3 } };
  const running = runningCluster(config);
  const { cluster, leader } = running;
  expect(cluster.call(leader, sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  cluster.pass(500);
  expect(levelsOf(cluster.nodes)).toEqual([level]);
  config.pinnedLevel = LEVEL_MIN;
  config.placement = { isDisabled: false };
  return running;
}

function levelsOf(nodes: readonly ScriptedNode[]): number[] {
  const replicas = nodes.flatMap(({ engine }) => [...engine.replicas()]);
  return [...new Set(replicas.map(({ machine }) => machine.level))];
}

function isReady({ engine }: ScriptedNode): boolean {
  return engine.unreadyReason() === undefined;
}

test.each([1, 2, 3, 4, 5, 6, 7])("a quorum migrates level %i before it serves a call", (level) => {
  const { cluster, leader, followers } = oldCluster(level);
  const [node] = followers;
  for (const each of cluster.nodes) each.kill();
  for (const each of followers) each.start();
  let served: unknown;
  node.engine.call(GROUP, receiveOf(QUEUE), (reply) => {
    served = { reply, level: node.engine.replica(GROUP)?.machine.level };
  });
  expect(cluster.pass(10_000, () => served !== undefined && followers.every(isReady))).toBe(true);
  expect(served).toMatchObject({ level: LEVEL_MIN, reply: { grant: { count: 1 } } });

  leader.start();
  cluster.pass(3_000);
  expect(cluster.nodes.every(isReady)).toBe(true);
  expect(levelsOf(cluster.nodes)).toEqual([LEVEL_MIN]);
  expect(node.take("info migration")).toEqual([
    `info migration.started {"from":${level},"to":${LEVEL_MIN}}`,
    expect.stringMatching(
      `migration\\.finished .*${level < 6 ? "the right send may now cancel" : "open this data"}`,
    ),
  ]);

  node.kill();
  node.start();
  expect(cluster.pass(10_000, () => isReady(node))).toBe(true);
  expect(node.take("info migration")).toEqual([]);
});

test.each([
  ["report an old level", true],
  ["report no features", false],
])("a node does not replicate with peers that %s, and names both ways forward", (_, reports) => {
  const { cluster, leader, followers } = oldCluster(2);
  const [node] = followers;
  const lastIndex = (): number | undefined => node.engine.replica(GROUP)?.raft.status().lastIndex;
  const before = lastIndex();
  cluster.delivers = ({ to, bytes }) => reports || to !== node || !isFeaturesFrame(bytes);
  node.kill();
  node.start();
  expect(cluster.call(leader, sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  expect(
    cluster.pass(1_000, () => node.engine.peerReports(cluster.now).some(({ healthy }) => healthy)),
  ).toBe(false);
  expect(cluster.call(node, sendOf(QUEUE))).toMatchObject({ code: "UNAVAILABLE" });
  cluster.pass(2_000);
  expect(node.engine.unreadyReason()).toMatch(BOTH_WAYS);
  expect(node.take("error peer.too_old")).toHaveLength(2);
  expect(lastIndex()).toBe(before);
});

test("a migrated cluster keeps serving beside an older member, and sends it no entry", () => {
  const { cluster, leader: older, followers } = oldCluster(5);
  for (const node of followers) node.kill();
  for (const node of followers) node.start();
  expect(cluster.pass(10_000, () => followers.every(isReady))).toBe(true);
  expect(cluster.call(followers[0], receiveOf(QUEUE))).toMatchObject({ grant: { count: 1 } });
  cluster.pass(2_000);
  expect(levelsOf(followers)).toEqual([LEVEL_MIN]);
  expect(levelsOf([older])).toEqual([5]);
});

test("a migrated cluster founds its first data groups only once it has nodes for all replicas", () => {
  const { cluster, leader, followers } = oldCluster(1);
  const [node] = followers;
  for (const each of cluster.nodes) each.kill();
  for (const each of followers) each.start();
  cluster.pass(15_000);
  expect([followers.every(isReady), node.engine.layout?.groups]).toEqual([true, []]);

  leader.start();
  expect(cluster.pass(10_000, () => candidateGroups(node.engine).length > 0)).toBe(true);
  const [group] = candidateGroups(node.engine);
  const created = cluster.call(node, createOf(queueId(2), "new"), group);
  expect(created).toMatchObject({ outcome: { kind: "done" } });
});

test("a quorum that migrates level 5 hands a data group's schedules over to group 0", () => {
  const config = { pinnedLevel: 5, ...WITH_GROUPS };
  const cluster = ScriptedCluster.stopped(3, config);
  const survivors = cluster.nodes.slice(1);
  const node = must(survivors[0], "a node");
  for (const each of cluster.nodes) each.start();
  expect(cluster.pass(10_000, () => cluster.nodes.every(isReady))).toBe(true);
  const group = groupId(1);
  const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
  const reserve = { requestId: NO_REQUEST_ID, name: "orders", group, ...settings };
  cluster.call(node, { kind: "command", command: encoded(encodeReserveQueue, reserve) });
  cluster.call(node, createOf(QUEUE, "orders"));
  cluster.call(node, { kind: "command", command: putScheduleOf(QUEUE, "nightly") }, group);
  cluster.pass(500);
  const holders = (): number[] =>
    [GROUP, group].filter((id) => node.engine.replica(id)?.machine.jobs.schedule(QUEUE, "nightly"));
  expect(holders()).toEqual([group]);

  config.pinnedLevel = LEVEL_MIN;
  for (const each of cluster.nodes) each.kill();
  for (const each of survivors) each.start();
  cluster.pass(6_000);
  expect(holders()).toEqual([GROUP]);
  expect(node.engine.replica(GROUP)?.machine.jobs.registry.awaitedGroups).toEqual([]);
});
