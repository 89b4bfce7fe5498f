/** Tests that one step of the engine does a bounded amount of work. Work is measured in operations, not in time. */
import { ByteWriter, must, type NodeId, wallTime } from "@kqueuey/base";
import {
  COMMAND_OPERATIONS_MAX,
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodeReceive,
  encodeSend,
  NO_REQUEST_ID,
  queueId,
  readEntryHeader,
  validateCommand,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { expect, test } from "vitest";
import type { Checker } from "../../src/checkers/checker.ts";
import { GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import { crc32 } from "../../src/digests.ts";

/** The budget of a step plus one full entry, because the last entry may start just below the budget. */
const OPERATIONS_MAX = 1_024 + 1_024 + COMMAND_OPERATIONS_MAX;
const QUEUE = queueId(5);
/** The size of the header before the first command of an entry. */
const ENTRY_HEADER_BYTES = 16;

/** Records the largest number of operations that each node applies in one step. */
class StepMeter implements Checker {
  readonly name = "step-meter";
  readonly promise = "a step applies a bounded number of operations";
  readonly violations = [];
  readonly most = new Map<NodeId, number>();
  readonly #now = new Map<NodeId, number>();

  applied(node: { readonly id: NodeId }, entry: { readonly kind: string; data: Uint8Array }): void {
    if (entry.kind !== "commands") return;
    this.#now.set(node.id, (this.#now.get(node.id) ?? 0) + operationsOf(entry.data));
  }

  stepped({ id }: { readonly id: NodeId }): void {
    this.most.set(id, Math.max(this.most.get(id) ?? 0, this.#now.get(id) ?? 0));
    this.#now.set(id, 0);
  }
}

function operationsOf(data: Uint8Array): number {
  let at = ENTRY_HEADER_BYTES;
  let operations = 0;
  for (let left = readEntryHeader(data)?.commands ?? 0; left > 0; left--) {
    const command = validateCommand(data, at);
    if (!command.ok) break;
    at += command.length;
    operations += command.operations;
  }
  return operations;
}

function command(encode: (writer: ByteWriter) => void): EngineRequest {
  const writer = new ByteWriter();
  encode(writer);
  return { kind: "command", command: writer.take() };
}

const about = { requestId: NO_REQUEST_ID, queueId: QUEUE };
const create = command((writer) =>
  encodeCreateQueue(writer, {
    ...about,
    name: "orders",
    placement: 1,
    attributes: DEFAULT_ATTRIBUTES,
    extra: new Map(),
    tags: new Map(),
  }),
);
const message = {
  sentAtMs: wallTime(1),
  bodyMd5: new Uint8Array(16),
  sender: "",
  traceHeader: undefined,
  attributes: [],
  body: new Uint8Array(4),
};
const send = command((writer) =>
  encodeSend(writer, { ...about, messages: Array(COMMAND_OPERATIONS_MAX).fill(message) }, crc32),
);

/** Submits all requests to the leader at once and runs until all have completed. */
function submitAll(cluster: SimCluster, requests: readonly EngineRequest[]): EngineReply[] {
  const engine = must(cluster.engine(must(cluster.leader(), "a leader")), "its engine");
  const replies: EngineReply[] = [];
  for (const request of requests) engine.call(GROUP, request, (reply) => replies.push(reply));
  expect(cluster.world.runUntil(() => replies.length === requests.length, 60_000)).toBe(true);
  return replies;
}

function start(): { cluster: SimCluster; meter: StepMeter } {
  const meter = new StepMeter();
  const sizes = { checkpointEveryBytes: 1 << 30, walSegmentBytes: 16 << 20 };
  const cluster = new SimCluster({ seed: 7, nodes: 3, observers: [meter], ...sizes });
  cluster.startAll();
  cluster.awaitLeader(30_000);
  submitAll(cluster, [create]);
  return { cluster, meter };
}

test("every node applies a bounded number of operations per step under a burst of requests", () => {
  const { cluster, meter } = start();
  const sent = submitAll(cluster, Array<EngineRequest>(40).fill(send));
  expect(sent.every((reply) => reply.kind === "outcome")).toBe(true);
  const writer = new ByteWriter();
  const limits = { limit: COMMAND_OPERATIONS_MAX, maxBytes: 1 << 24 };
  encodeReceive(writer, { ...about, ...limits });
  const receive: EngineRequest = { kind: "receive", command: writer.take(), waitMs: 0 };
  const granted = submitAll(cluster, Array<EngineRequest>(40).fill(receive));
  const counts = granted.map((reply) => (reply.kind === "granted" ? reply.grant.count : 0));
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(40 * COMMAND_OPERATIONS_MAX);
  expect(meter.most.size).toBe(3);
  for (const most of meter.most.values()) expect(most).toBeLessThanOrEqual(OPERATIONS_MAX);
});

test("a restarted node catches up in bounded steps", () => {
  const { cluster, meter } = start();
  const late = must(
    cluster.ids.find((id) => id !== cluster.leader()),
    "a follower",
  );
  cluster.crash(late, "process");
  submitAll(cluster, Array<EngineRequest>(40).fill(send));
  meter.most.clear();
  cluster.start(late);
  const leader = must(cluster.replica(must(cluster.leader(), "a leader")), "its replica");
  const isCaughtUp = (): boolean =>
    cluster.replica(late)?.machine.appliedIndex === leader.machine.appliedIndex;
  expect(cluster.world.runUntil(isCaughtUp, 60_000)).toBe(true);
  expect(meter.most.get(late)).toBeGreaterThan(0);
  expect(meter.most.get(late)).toBeLessThanOrEqual(OPERATIONS_MAX);
});
