/** The operations that scripted scenarios share: querying roles, partitioning the network and reporting violations. */
import { ByteWriter, type NodeId, wallTime } from "@kqueuey/base";
import { encodeSend, type QueueId } from "@kqueuey/queue";
import type { RaftStatus } from "@kqueuey/raft";
import type { Violation } from "../../src/checkers/checker.ts";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";

/** The result of a scenario that observed no violation. */
export const NO_VIOLATIONS: readonly never[] = [];

/** Builds the result of a scenario that observed a violation that no checker can see. */
export function violationOf(promise: string, what: string): readonly Violation[] {
  return [{ checker: "scenario", promise, what }];
}

/** Returns all nodes except `leader`. */
export function followersOf(cluster: SimCluster, leader: NodeId): NodeId[] {
  return cluster.ids.filter((id) => id !== leader);
}

/** Returns the node's Raft status, or undefined if it is down or still starting. */
export function statusOf(cluster: SimCluster, id: NodeId): RaftStatus | undefined {
  return cluster.replica(id)?.raft.status();
}

/** Whether the node considers itself the leader. */
export function leads(cluster: SimCluster, id: NodeId): boolean {
  return statusOf(cluster, id)?.role === "leader";
}

/** Partitions two sets of nodes from each other. The returned function heals the partition. */
export function partition(
  cluster: SimCluster,
  one: readonly NodeId[],
  other: readonly NodeId[],
): () => void {
  const heals = one.map((id) => cluster.network.isolate(id, other));
  return () => {
    for (const heal of heals) heal();
  };
}

/** Appends an entry of about `bytes` if the node is leader, by sending to a queue that does not exist. */
export function proposeFiller(cluster: SimCluster, id: NodeId, bytes: number): void {
  const body = new Uint8Array(bytes);
  const message = {
    sentAtMs: wallTime(1),
    bodyMd5: digest16(body),
    sender: "ballast",
    traceHeader: undefined,
    attributes: [],
    body,
  };
  const hash = Uint8Array.from({ length: 16 }, () => cluster.random.nextU32() & 0xff);
  const writer = new ByteWriter();
  const queueId = NO_QUEUE as QueueId;
  encodeSend(writer, { requestId: { kind: "hash", hash }, queueId, messages: [message] }, crc32);
  const command = writer.take();
  cluster.engine(id)?.call(GROUP, { kind: "command", command }, () => undefined);
}

const NO_QUEUE = 4_000_000_000;
