/**
 * Scenario: bodies that four queues and a lane share are compacted after one queue has acknowledged its copies and
 * another was purged. One of the bodies is then corrupted on two nodes, and another is lost on all three.
 */

import { assert, type NodeId } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { purgeRequest } from "../../src/workload/admin-requests.ts";
import { sendRequest } from "../../src/workload/commands.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";
import { ScriptedTopic } from "./scripted-topic.ts";

const KIB = 1024;
const BODIES = ["shared-1", "shared-corrupt", "shared-lost", "shared-4"];
/** The last queue has room for one copy, so the others stay in its lane. */
const SUBSCRIBERS = [
  { group: 2 },
  { group: 2 },
  { group: 2 },
  { group: 2 },
  { group: 3, maxMessages: 1 },
];
const WAITING_QUEUES = ["sub-3", "sub-4", "sub-5"];
/** This exceeds the longest pause of a full lane. */
const WAIT_MS = 4_000;
const ROUNDS_MAX = 40;
const DISCARD_LIMIT_MS = 120_000;
const PROMISE = "a shared body is kept exactly as long as one of its copies";

/** Reports a queue that misses a copy whose body survived, or a body that stays after its copies have left. */
export function sharedBody(on: SimCluster): readonly Violation[] {
  const cluster = new SimCluster({
    seed: on.random.nextU32(),
    nodes: 3,
    cacheBytesMax: 0,
    checkpointEveryBytes: 16 * KIB,
    walSegmentBytes: 128 * KIB,
    retainedBytesMax: 4 * KIB,
    groups: { configOf: () => ({}), observersOf: () => [] },
  });
  cluster.startAll();
  const topic = new ScriptedTopic(cluster, { subscribers: SUBSCRIBERS });
  for (const body of BODIES) {
    topic.publish(body);
    passFiller(topic);
  }
  topic.call(purgeRequest(topic.queue("sub-2"), topic.ids.next(), undefined));
  if (!compact(cluster, topic)) return violationOf(PROMISE, "compaction did not keep the bodies");
  for (const id of cluster.ids) {
    corrupt(cluster, id, "shared-lost");
    if (id !== 1) corrupt(cluster, id, "shared-corrupt");
  }
  const expected = BODIES.filter((body) => body !== "shared-lost").sort();
  for (const name of WAITING_QUEUES) {
    const received = topic.drain(name, WAIT_MS).sort();
    if (received.join() !== expected.join())
      return violationOf(PROMISE, `${name} delivered [${received.join(" ")}]`);
  }
  return discardLost(cluster, topic)
    ? NO_VIOLATIONS
    : violationOf(PROMISE, "a body stays after its last copy was discarded");
}

/** Passes other messages through the log until the groups of the topic and the queues have compacted the bodies. */
function compact(cluster: SimCluster, topic: ScriptedTopic): boolean {
  const isDone = (): boolean =>
    cluster.ids.every((id) => compactedCopiesOf(cluster, id, "shared-lost").length >= 2);
  for (let round = 0; round < ROUNDS_MAX && !isDone(); round++) {
    passFiller(topic);
    cluster.world.runFor(500);
  }
  cluster.world.runFor(500);
  return isDone();
}

/** Adds a dead body to the WAL, because only a mostly unused segment is compacted. It also empties the first queue. */
function passFiller(topic: ScriptedTopic): void {
  const filler = [{ body: "filler", bytes: 16 * KIB }];
  topic.call(sendRequest(topic.queue("sub-1"), filler, topic.ids.next()));
  topic.drain("sub-1");
}

function corrupt(cluster: SimCluster, id: NodeId, body: string): void {
  const places = compactedCopiesOf(cluster, id, body);
  assert(places.length > 0, "the body has been compacted");
  for (const { path, at } of places) cluster.disk(id).flipBit(path, at + body.length + 1, 3);
}

function compactedCopiesOf(
  cluster: SimCluster,
  id: NodeId,
  body: string,
): { readonly path: string; readonly at: number }[] {
  const disk = cluster.disk(id);
  return disk
    .files()
    .filter(({ path }) => path.includes("bodies-"))
    .map(({ path }) => ({ path, at: Buffer.from(disk.contents(path)).indexOf(body) }))
    .filter(({ at }) => at >= 0);
}

/** Discards the lost messages as an operator would, and returns whether all bodies are then released. */
function discardLost(cluster: SimCluster, topic: ScriptedTopic): boolean {
  const leaders = cluster.activeGroups.flatMap((group) => cluster.leadingReplica(group) ?? []);
  for (const { group, lost } of leaders) {
    const messages = lost.list(10);
    for (const id of cluster.ids)
      cluster.replica(id, group)?.discardLost(messages, () => undefined);
  }
  const isReleased = (): boolean => leaders.every(({ storeStats }) => storeStats.liveBodies === 0);
  const untilMs = cluster.world.nowMs + DISCARD_LIMIT_MS;
  while (!isReleased() && cluster.world.nowMs < untilMs) {
    for (const name of WAITING_QUEUES) topic.drain(name, 500);
  }
  return isReleased();
}
