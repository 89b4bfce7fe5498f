/** Tests the migration of older data, and how a node treats peers of older releases. */
import { LEVEL_MIN } from "@kqueuey/queue";
import { expect, test } from "vitest";
import {
  type EngineNode,
  GROUP,
  QUEUE,
  receiveOf,
  runningCluster,
  sendOf,
} from "../../test/engine-cluster.ts";
import { isFeaturesFrame } from "../wire/frame.ts";

const BOTH_WAYS = /stop all nodes .* rolling upgrade to 0\.6\.0 and run kqueuey cluster upgrade/;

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

function levelsOf(nodes: readonly EngineNode[]): number[] {
  const replicas = nodes.flatMap(({ engine }) => [...engine.replicas()]);
  return [...new Set(replicas.map(({ machine }) => machine.level))];
}

function isReady({ engine }: EngineNode): boolean {
  return engine.unreadyReason() === undefined;
}

test.each([1, 2, 3, 4, 5])("a quorum migrates level %i before it serves a call", (level) => {
  const { cluster, leader, followers } = oldCluster(level);
  const [node] = followers;
  for (const each of cluster.nodes) cluster.kill(each);
  for (const each of followers) cluster.start(each);
  let served: unknown;
  node.engine.call(GROUP, receiveOf(QUEUE), (reply) => {
    served = { reply, level: node.engine.replica(GROUP)?.machine.level };
  });
  expect(cluster.pass(10_000, () => served !== undefined && followers.every(isReady))).toBe(true);
  expect(served).toMatchObject({ level: LEVEL_MIN, reply: { grant: { count: 1 } } });

  cluster.start(leader);
  cluster.pass(3_000);
  expect(cluster.nodes.every(isReady)).toBe(true);
  expect(levelsOf(cluster.nodes)).toEqual([LEVEL_MIN]);
  expect(node.take("info migration")).toEqual([
    `info migration.started {"from":${level},"to":${LEVEL_MIN}}`,
    expect.stringMatching(/migration\.finished .*the right send may now cancel/),
  ]);

  cluster.kill(node);
  cluster.start(node);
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
  cluster.kill(node);
  cluster.start(node);
  expect(cluster.call(leader, sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  expect(cluster.call(node, sendOf(QUEUE))).toMatchObject({ code: "UNAVAILABLE" });
  cluster.pass(2_000);
  expect(node.engine.unreadyReason()).toMatch(BOTH_WAYS);
  expect(node.take("error peer.too_old")).toHaveLength(2);
  expect(lastIndex()).toBe(before);
});

test("a migrated cluster keeps serving beside an older member, and sends it no entry", () => {
  const { cluster, leader: older, followers } = oldCluster(5);
  for (const node of followers) cluster.kill(node);
  for (const node of followers) cluster.start(node);
  expect(cluster.pass(10_000, () => followers.every(isReady))).toBe(true);
  expect(cluster.call(followers[0], receiveOf(QUEUE))).toMatchObject({ grant: { count: 1 } });
  cluster.pass(2_000);
  expect(levelsOf(followers)).toEqual([LEVEL_MIN]);
  expect(levelsOf([older])).toEqual([5]);
});
