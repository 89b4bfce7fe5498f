/**
 * Writes data as earlier releases did, in a cluster with `pinnedLevel`, and migrates it. The broker knows only the
 * current commands, so those that differ are encoded here.
 */
import { ByteWriter, must } from "@kqueuey/base";
import { commandSpec, encodeReceive, NO_REQUEST_ID } from "@kqueuey/queue";
import { candidateGroups, METADATA_GROUP } from "@kqueuey/replica";
import { vi } from "vitest";
import type { ReceivedMessage } from "../src/broker/broker.ts";
import type { MemoryCluster } from "../src/testing/memory-cluster.ts";
import { context, type PartitionBench } from "./partition-bench.ts";

/** The options of a cluster from before data groups, which has all its queues in group 0. */
export const BEFORE_GROUPS = { pinnedLevel: 2, placement: { isDisabled: true } } as const;

/** The changes with which a node of such a cluster restarts as the current release. */
export const CURRENT_RELEASE = { pinnedLevel: undefined, placement: {} } as const;

/** Stops all nodes and starts them as the current release, or as the one of `pinnedLevel`. Time does not advance. */
export function restartAll(cluster: MemoryCluster, pinnedLevel?: number): void {
  const running = cluster.nodes.filter(({ isUp }) => isUp);
  for (const node of running) cluster.crash(node);
  for (const node of running) cluster.restart(node, { ...CURRENT_RELEASE, pinnedLevel });
}

/** Like `restartAll`, and waits until every node is ready and knows all data groups. */
export function migrate(cluster: MemoryCluster, pinnedLevel?: number): void {
  restartAll(cluster, pinnedLevel);
  const { nodes } = cluster;
  cluster.advanceUntil(
    "the migration has ended",
    () =>
      cluster.isServing &&
      nodes.every(
        ({ engine }) =>
          engine.unreadyReason() === undefined && candidateGroups(engine).length === nodes.length,
      ),
  );
}

/** Leases one message for ten minutes, with a command that names no worker. */
export async function receiveOld(bench: PartitionBench, queue: string): Promise<ReceivedMessage> {
  const { engine, broker } = bench.cluster.leader;
  const { queueId } = entryOf(bench, queue);
  const writer = new ByteWriter();
  encodeReceive(writer, {
    requestId: NO_REQUEST_ID,
    queueId,
    limit: 1,
    maxBytes: 1_000_000,
    visibilityTimeoutMs: 600_000,
  });
  const call = engine.call.bind(engine);
  const spy = vi
    .spyOn(engine, "call")
    .mockImplementation((group, request, done) =>
      call(
        group,
        request.kind === "receive" ? { ...request, command: writer.view() } : request,
        done,
      ),
    );
  const delivery = await bench.finish(
    broker.receive(context(), queue, { maxMessages: 1, waitMs: 0 }),
  );
  spy.mockRestore();
  const [first] = delivery.messages;
  delivery.written();
  return must(first, `queue ${queue} delivers a message`);
}

/** Makes a broker call on the schedules of `queue`, and diverts it from group 0 to the queue's own Raft group. */
export async function onOldSchedules<T>(
  bench: PartitionBench,
  queue: string,
  start: () => Promise<T>,
): Promise<T> {
  const { group: own } = entryOf(bench, queue);
  const spies = bench.cluster.nodes.map(({ engine }) => {
    const call = engine.call.bind(engine);
    return vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
      const kind = request.kind === "command" ? commandSpec(request.command).kind : request.kind;
      return call(/schedule/i.test(kind) ? own : group, request, done);
    });
  });
  const result = await start();
  for (const spy of spies) spy.mockRestore();
  return result;
}

function entryOf({ cluster }: PartitionBench, queue: string) {
  return must(
    cluster.leader.engine.replica(METADATA_GROUP)?.machine.findQueue(queue),
    `queue ${queue} exists`,
  );
}
