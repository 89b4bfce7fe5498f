/** Tests job control for partitioned queues: sends, counts, results and follow-up messages. */
import { crc32 } from "node:zlib";
import { type GroupId, must } from "@kqueuey/base";
import {
  asKeyHash,
  commandForPartition,
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodePartitionQueue,
  encodeReserveQueue,
  encodeSendJobs,
  keyClaimOf,
  NO_REQUEST_ID,
  PARTITIONED,
  type QueueId,
  type QueueMachine,
} from "@kqueuey/queue";
import { candidateGroups, type EngineReply, type EngineRequest } from "@kqueuey/replica";
import { encoded } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { GROUP, receiveOf, WITH_GROUPS } from "../../../replica/test/engine-inputs.ts";
import {
  completeOf,
  fifoJobOf,
  grantOf,
  jobOf,
  resultOf,
  sendJobsOf,
  textsOf,
} from "../../../replica/test/job-commands.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const requestId = NO_REQUEST_ID;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

/** Three nodes with three data groups. */
class Bench {
  readonly cluster = ScriptedCluster.stopped(3, WITH_GROUPS);
  readonly node: ScriptedNode = must(this.cluster.nodes[0], "a node");

  constructor() {
    for (const node of this.cluster.nodes) node.start();
    this.until(() =>
      this.cluster.nodes.every(({ engine }) => candidateGroups(engine).length === 3),
    );
  }

  get metadata(): QueueMachine {
    return must(this.node.engine.replica(GROUP), "group 0").machine;
  }

  until(condition: () => boolean): void {
    expect(this.cluster.pass(30_000, condition)).toBe(true);
  }

  call(request: EngineRequest | Uint8Array, group: GroupId = PARTITIONED): EngineReply | undefined {
    const sent =
      request instanceof Uint8Array ? ({ kind: "command", command: request } as const) : request;
    return this.cluster.call(this.node, sent, group);
  }

  /** Creates a queue with two partitions. */
  create(name: string, isFifo: boolean): QueueId {
    const attributes = { ...DEFAULT_ATTRIBUTES, fifo: isFifo ? FIFO : undefined };
    const about = { requestId, name, attributes, extra: new Map(), tags: new Map() };
    const candidates = candidateGroups(this.node.engine);
    const reply = this.call(
      encoded(encodeReserveQueue, { ...about, group: GROUP, candidates, partitions: 2 }),
      GROUP,
    );
    if (reply?.kind !== "outcome" || reply.outcome.kind !== "reserved")
      throw new Error("expected a reservation");
    const { queueId, placement } = reply.outcome;
    this.call(encoded(encodeCreateQueue, { ...about, queueId, placement }), GROUP);
    this.until(() => this.metadata.catalogueEntry(queueId)?.state === "active");
    return queueId;
  }

  repartition(queueId: QueueId): void {
    const change = {
      count: 3,
      narrowsDeduplication: true,
      candidates: candidateGroups(this.node.engine),
    };
    const reply = this.call(
      encoded(encodePartitionQueue, { requestId, queueId, ...change }),
      GROUP,
    );
    expect(reply).toMatchObject({ outcome: { kind: "done" } });
  }

  /** Receives from a queue, and returns a function that acknowledges the first message. */
  receive(
    queue: QueueId,
  ): (...rest: [result?: string, messages?: Parameters<typeof completeOf>[2]]) => unknown {
    const reply = this.call(receiveOf(queue));
    const group = reply?.kind === "granted" ? reply.group : undefined;
    return (...rest) => this.call(completeOf(grantOf(reply), ...rest), must(group, "a group"));
  }
}

describe("an abandoned claim of a deduplication key", () => {
  /** Its route is 0, which leads to the first partition. */
  const hash = asKeyHash(new Uint8Array(16));

  function keyedSend(queueId: QueueId, text: string, slot?: string): Uint8Array {
    const messages = [jobOf(text, { slot })];
    const command = {
      requestId: { kind: "hash", hash },
      queueId,
      isFifo: false,
      messages,
    } as const;
    return encoded((writer) => encodeSendJobs(writer, command, crc32), undefined);
  }

  /** Makes the claims of the first `rounds` rounds for a message in slot `a`, and does not store the message. */
  function abandon(bench: Bench, queueId: QueueId, rounds: number): void {
    const first = must(bench.metadata.catalogueEntry(queueId)?.partitions?.[0], "a partition");
    for (let round = 0; round < rounds; round++) {
      const { claim } = keyClaimOf(keyedSend(queueId, "abandoned", "a"), hash, round);
      bench.call(commandForPartition(claim, first.queueId), first.group);
    }
  }

  test.each(["b", undefined])(
    "gives way to a send with the slot %s, even if a draining partition keeps the claimed slot",
    (slot) => {
      const bench = new Bench();
      const queueId = bench.create("orders", false);
      bench.call(sendJobsOf(queueId, jobOf("old", { slot: "a" })));
      abandon(bench, queueId, 1);
      bench.repartition(queueId);
      expect(bench.call(keyedSend(queueId, "stored", slot))).toMatchObject({
        outcome: { count: 1, replayed: false },
      });
      for (const other of ["a", "b", "c", undefined]) {
        expect(bench.call(keyedSend(queueId, "duplicate", other))).toMatchObject({
          outcome: { count: 1, replayed: true },
        });
      }
      const received = [1, 2, 3].flatMap(() => textsOf(bench.call(receiveOf(queueId))));
      expect(received.toSorted()).toEqual(["old", "stored"]);
    },
  );

  test("is revoked 16 times at most, and the last claim can still be completed", () => {
    const bench = new Bench();
    const queueId = bench.create("orders", false);
    abandon(bench, queueId, 17);
    expect(bench.call(keyedSend(queueId, "other", "b"))).toMatchObject({ code: "UNAVAILABLE" });
    expect(bench.call(keyedSend(queueId, "repeated", "a"))).toMatchObject({
      outcome: { count: 1, replayed: false },
    });
  });
});

describe("job control in partitioned queues", () => {
  test("sends with job options spread over the partitions, whose counts are added up", () => {
    const bench = new Bench();
    const queueId = bench.create("orders", false);
    for (let i = 0; i < 4; i++) bench.call(sendJobsOf(queueId, jobOf("a", { priority: "high" })));
    expect(bench.call({ kind: "describe", queueId })).toMatchObject({
      jobCounts: { availableHigh: 4 },
      depths: [{ available: 2 }, { available: 2 }],
    });
    expect(grantOf(bench.call(receiveOf(queueId))).pacing).toBe("prioritized");
  });

  test("a result is found in its partition, also after that is sealed, and an unknown id is answered at once", () => {
    const bench = new Bench();
    const queueId = bench.create("orders", false);
    const sent = bench.call(sendJobsOf(queueId, jobOf("a", { keepResultMs: 60_000 })));
    if (sent?.kind !== "outcome" || sent.outcome.kind !== "sent")
      throw new Error("expected a send");
    const message = { queueId: sent.outcome.queueId, sequence: sent.outcome.firstSequence };
    const request = { ...resultOf(bench.metadata, message, 20_000), queueId };
    const replies: EngineReply[] = [];
    bench.node.engine.call(PARTITIONED, request, (reply) => replies.push(reply));
    bench.repartition(queueId);
    const complete = bench.receive(queueId);
    expect(replies).toEqual([]);
    complete("42");
    bench.until(() => replies.length > 0);
    expect([...replies, bench.call(request)]).toMatchObject([
      { result: { status: "done" } },
      { result: { status: "done" } },
    ]);
    expect(bench.call({ ...request, id: new Uint8Array(16) })).toMatchObject({
      result: { status: "unknown" },
    });
  });

  test("a FIFO send with job options is divided by message group, and a sealed partition recognises its duplicates", () => {
    const bench = new Bench();
    const queueId = bench.create("orders.fifo", true);
    const messages = [fifoJobOf("a", 2, 1), fifoJobOf("b", 3, 2)];
    const first = bench.call(sendJobsOf(queueId, ...messages));
    const stored = first?.kind === "sentEach" ? first.messages : [];
    expect(new Set(stored.map((message) => message.queueId)).size).toBe(2);
    bench.repartition(queueId);
    expect(bench.call(sendJobsOf(queueId, ...messages, fifoJobOf("c", 4, 3)))).toMatchObject({
      messages: [
        ...stored.map((message) => ({ ...message, isDuplicate: true })),
        { isDuplicate: false },
      ],
    });
  });

  test.each([false, true])(
    "follow-up messages reach a partitioned queue once, and in order if it is a FIFO queue (%s)",
    (isFifo) => {
      const bench = new Bench();
      const [source, target] = [bench.create("source", false), bench.create("target", isFifo)];
      const texts = ["a", "b", "c", "d"];
      const followUps = texts.map((text, at) => ({
        ...(isFifo ? fifoJobOf(text, 5, at) : jobOf(text)),
        target,
        isFifo,
      }));
      for (const part of [followUps.slice(0, 2), followUps.slice(2)]) {
        bench.call(sendJobsOf(source, jobOf("step")));
        expect(bench.receive(source)("", part)).toMatchObject({ outcome: { result: "completed" } });
        bench.repartition(target);
        bench.cluster.pass(2_000);
      }
      const received = texts.flatMap(() => textsOf(bench.call(receiveOf(target))));
      expect(isFifo ? received : received.toSorted()).toEqual(texts);
      expect(bench.call({ kind: "describe", queueId: source })).toMatchObject({
        view: { outbox: 0, inFlight: 0 },
      });
    },
  );
});
