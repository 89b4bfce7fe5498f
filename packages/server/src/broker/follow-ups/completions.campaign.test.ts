/** Tests batches of completions, and the lookup of their targets under a read lease on the catalogue. */
import { must, nodeId } from "@kqueuey/base";
import { COMMAND, isCompletion, LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, intercept, message, numbered } from "../../../test/partition-bench.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import type { QueueAttributeChanges } from "../broker.ts";
import type { CompletionEntry, CompletionResult, FollowUpMessage } from "../job-api.ts";

const TO_QUEUE: FollowUpMessage = { queue: "next", message: message("follow-up") };
const TO_TOPIC: FollowUpMessage = { isTopic: true, ...TO_QUEUE };

class Bench extends JobBench {
  async setUp(partitions = 1, ofTarget: QueueAttributeChanges = {}): Promise<this> {
    await this.create("q", partitions === 1 ? {} : { partitions });
    await this.create("next", ofTarget);
    await this.run((broker) => broker.createTopic(context(), "next", {}));
    return this;
  }

  /** Receives a new job for each follow-up message. */
  async entriesFor(followUps: readonly FollowUpMessage[]): Promise<CompletionEntry[]> {
    for (const body of numbered("job", followUps.length)) await this.sendOne("q", body);
    return (await this.drain("q", { keeps: true })).map(({ receiptHandle }, at) => ({
      receiptHandle,
      requestId: "id",
      messages: followUps.slice(at, at + 1),
    }));
  }

  completeAll(entries: readonly CompletionEntry[], node?: MemoryNode) {
    return this.run((broker) => broker.completeBatch(context(), "q", entries), node);
  }

  /** Completes the entries in a call that has a request id, and returns their outcomes. */
  async completeJointly(entries: readonly CompletionEntry[], node?: MemoryNode): Promise<string[]> {
    return outcomesOf(
      await this.run((broker) => broker.completeBatch(context("batch"), "q", entries), node),
    );
  }

  remove({ isTopic, queue }: FollowUpMessage, node: MemoryNode): Promise<void> {
    return isTopic
      ? node.broker.deleteTopic(context(), queue)
      : node.broker.deleteQueue(context(), queue);
  }
}

function outcomesOf(results: readonly CompletionResult[]): string[] {
  return results.map((each) => (each.outcome === "error" ? each.code : each.outcome));
}

test.each([
  [LEVEL_MIN, 1],
  [LEVEL_MAX, 1],
  [LEVEL_MAX, 3],
])(
  "at level %i with %i partitions, entries fail alone and are retried in any call",
  async (pinnedLevel, partitions) => {
    const bench = await new Bench({ pinnedLevel }).setUp(partitions);
    const invalid = { queue: "next", message: message("x".repeat(2_000_000)) };
    const entries = await bench.entriesFor([
      TO_QUEUE,
      { ...TO_QUEUE, queue: "missing" },
      invalid,
      TO_TOPIC,
      TO_QUEUE,
    ]);
    entries.push({ receiptHandle: "x", messages: [] });
    const results = await bench.completeAll(entries);
    expect(outcomesOf(results)).toEqual([
      "effective",
      "QUEUE_NOT_FOUND",
      "MESSAGE_TOO_LARGE",
      "effective",
      "effective",
      "RECEIPT_INVALID",
    ]);
    bench.failOver("q");
    expect(await bench.completeAll(entries.toReversed())).toEqual(results.toReversed());
    const first = must(entries[0], "an entry");
    expect(await bench.run((broker) => broker.complete(context("id"), "q", first))).toEqual(
      results[0],
    );
    expect(outcomesOf(await bench.completeAll([{ ...first, requestId: "other" }]))).toEqual([
      "gone",
    ]);
    expect(await bench.texts("next")).toEqual(["follow-up", "follow-up"]);
  },
);

/** Records the kinds of the commands that a node submits. `refuses` selects those that the leader has no room for. */
function watchCommands(
  node: MemoryNode,
  refuses: (count: number) => boolean = () => false,
): number[] {
  const kinds: number[] = [];
  intercept(node, (_group, request) => {
    if (request.kind !== "command" || !isCompletion(request.command)) return undefined;
    return refuses(kinds.push(request.command[0] ?? 0))
      ? { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } }
      : undefined;
  });
  return kinds;
}

test.each([LEVEL_MIN, LEVEL_MAX])(
  "at level %i, a batch with a request id is one command, and its retry stores nothing twice",
  async (pinnedLevel) => {
    const bench = await new Bench({ pinnedLevel }).setUp();
    const entries = await bench.entriesFor([TO_QUEUE, { ...TO_QUEUE, queue: "missing" }, TO_TOPIC]);
    const expected = ["effective", "QUEUE_NOT_FOUND", "effective"];
    const { follower } = bench.cluster;
    const kinds = watchCommands(follower);
    expect(await bench.completeJointly(entries, follower)).toEqual(expected);
    expect(kinds).toEqual([COMMAND.completeBatch]);
    await bench.run((broker) => broker.deleteTopic(context(), "next"));
    bench.failOver("q");
    expect(await bench.completeJointly(entries)).toEqual(expected);
    await bench.completeAll(entries);
    expect(await bench.texts("next")).toEqual(["follow-up"]);
  },
);

test.each([1, 2])(
  "a batch is effective in both attempts if the leader refuses the joint command of attempt %i",
  async (refused) => {
    const bench = await new Bench().setUp();
    const entries = await bench.entriesFor([TO_QUEUE, TO_QUEUE]);
    const { leader } = bench.cluster;
    const kinds = watchCommands(leader, (count) => count === refused);
    expect(await bench.completeJointly(entries, leader)).toEqual(["effective", "effective"]);
    expect(await bench.completeJointly(entries, leader)).toEqual(["effective", "effective"]);
    expect(kinds).toContain(COMMAND.complete);
    expect(await bench.texts("next")).toEqual(["follow-up", "follow-up"]);
  },
);

test("an entry that was completed alone is still effective in a joint batch", async () => {
  const bench = await new Bench().setUp();
  const entries = await bench.entriesFor([TO_QUEUE, TO_QUEUE]);
  await bench.completeAll(entries.slice(1));
  expect(await bench.completeJointly(entries)).toEqual(["effective", "effective"]);
  expect(await bench.texts("next")).toEqual(["follow-up", "follow-up"]);
});

test("a batch with a follow-up message for a slot keeps one command for each entry", async () => {
  const bench = await new Bench().setUp();
  const toSlot = { queue: "next", message: { job: { slot: "s" }, ...message("slotted") } };
  const entries = await bench.entriesFor([TO_QUEUE, toSlot]);
  const kinds = watchCommands(bench.cluster.leader);
  expect(await bench.completeJointly(entries, bench.cluster.leader)).toEqual([
    "effective",
    "effective",
  ]);
  expect(kinds).toEqual([COMMAND.complete, COMMAND.complete]);
});

test("a batch is one log entry, and only the first batch asks group 0, once for each target", async () => {
  const bench = await new Bench().setUp();
  const { cluster } = bench;
  const entries = await bench.entriesFor(
    numbered("", 12).map((_, at) => (at % 2 === 0 ? TO_QUEUE : TO_TOPIC)),
  );
  const requests = vi.spyOn(
    must(cluster.leader.engine.replica(METADATA_GROUP), "group 0"),
    "submit",
  );
  await bench.completeAll(entries.slice(0, 4), cluster.follower);
  // The third request acquires the lease.
  expect(requests).toHaveBeenCalledTimes(3);
  await bench.completeAll(entries.slice(4, 8), cluster.follower);
  expect(requests).toHaveBeenCalledTimes(3);
  bench.settle();
  const leader = cluster.leaderOf(bench.groupOf("q"));
  const { raft } = must(leader.engine.replica(bench.groupOf("q")), "the replica");
  const before = raft.lastIndex;
  await bench.completeAll(
    entries.slice(8).map((entry) => ({ ...entry, messages: [] })),
    leader,
  );
  expect(raft.lastIndex).toBe(before + 1);
});

test.each([
  ["queue", "lacks the deletion", TO_QUEUE],
  ["partitioned queue", "lacks the deletion", TO_QUEUE],
  ["topic", "lacks the deletion", TO_TOPIC],
  ["queue", "has not applied the deletion", TO_QUEUE],
  ["queue", "has its lease from an earlier leader", TO_QUEUE],
])("a follow-up for a deleted %s is refused by a node that %s", async (kind, state, followUp) => {
  const bench = await new Bench().setUp(1, kind.includes("partitioned") ? { partitions: 2 } : {});
  const { cluster } = bench;
  const entries = await bench.entriesFor([followUp, followUp]);
  const { leader, follower: stale } = cluster;
  const other = must(
    cluster.nodes.find((node) => node !== leader && node !== stale),
    "a third node",
  );
  // By then, the leader has stopped assuming leases from before its election.
  cluster.advance(3_000);
  const deleter = state.includes("earlier") ? other : leader;
  cluster.advanceUntil("one node leads all data groups", () => cluster.gatherLeadership(deleter));
  expect(outcomesOf(await bench.completeAll(entries.slice(0, 1), stale))).toEqual(["effective"]);
  if (deleter !== leader) {
    const { engine } = leader;
    engine.schedule(() =>
      engine.replica(METADATA_GROUP)?.raft.transferLeadership(nodeId(deleter.id)),
    );
    cluster.advanceUntil("group 0 has its new leader", () => deleter.leads && cluster.hasLeader);
    // The stale node can use its lease only after it has applied the new leader's first entries.
    bench.settle();
  }
  const { raft } = must(stale.engine.replica(METADATA_GROUP), "group 0");
  const heldFrom = raft.lastIndex + (state.includes("applied") ? 1 : 0);
  const held: (() => void)[] = [];
  cluster.peerNetwork = (deliver, _from, to) =>
    cluster.time.after(1, () => {
      if (cluster.nodes[to - 1] === stale && raft.lastIndex >= heldFrom) held.push(deliver);
      else deliver();
    });
  await bench.finish(bench.remove(followUp, deleter));
  const results = stale.broker.completeBatch(context(), "q", entries.slice(1));
  cluster.peerNetwork = undefined;
  for (const deliver of held) deliver();
  expect(outcomesOf(await bench.finish(results))).not.toEqual(["effective"]);
  expect(outcomesOf(await bench.completeAll(entries.slice(1), stale))).toEqual([
    followUp.isTopic ? "TOPIC_NOT_FOUND" : "QUEUE_NOT_FOUND",
  ]);
});

test("a leaseholder refuses a follow-up for a queue whose deletion is in progress", async () => {
  const bench = await new Bench().setUp();
  const { leader } = bench.cluster;
  const entries = await bench.entriesFor([TO_QUEUE, TO_QUEUE]);
  await bench.completeAll(entries.slice(0, 1), leader);
  const group = bench.groupOf("next");
  const replica = must(bench.cluster.leaderOf(group).engine.replica(group), "the target's replica");
  const requests = vi.spyOn(replica, "submit").mockImplementationOnce(() => undefined);
  const deletion = bench.remove(TO_QUEUE, leader);
  await bench.describe("q");
  expect(leader.engine.replica(METADATA_GROUP)?.machine.findQueue("next")?.state).toBe("deleting");
  expect(outcomesOf(await bench.completeAll(entries.slice(1), leader))).toEqual([
    "QUEUE_NOT_FOUND",
  ]);
  replica.submit(...must(requests.mock.calls[0], "the held deletion"));
  await bench.finish(deletion);
});

test("a leaseholder still asks the leader for a queue whose messages are in group 0", async () => {
  const bench = new Bench({ nodes: 1, placement: { isDisabled: true } });
  await bench.create("q");
  await bench.create("next");
  const entries = await bench.entriesFor([TO_QUEUE, TO_QUEUE]);
  await bench.completeAll(entries.slice(0, 1));
  const calls = vi.spyOn(bench.cluster.node.engine, "call");
  await bench.completeAll(entries.slice(1));
  expect(calls.mock.calls.map(([, { kind }]) => kind)).toContain("find");
});

test.for([
  { code: "STORAGE_FULL", successor: "THROTTLED" },
  { code: "UNSUPPORTED", successor: "effective" },
] as const)(
  "a later entry for the slot of one that fails with $code is $successor",
  async ({ code, successor }) => {
    const bench = await new Bench().setUp();
    const toSlot = (body: string, slot = "s") => ({
      queue: "next",
      message: message(body, { job: { slot } }),
    });
    const entries = await bench.entriesFor([
      toSlot("1"),
      toSlot("2"),
      toSlot("x".repeat(2_000_000)),
      toSlot("3"),
      toSlot("unrelated", "other"),
    ]);
    const node = bench.cluster.leader;
    let commands = 0;
    intercept(node, (_, request) =>
      request.kind === "command" && request.command[0] === COMMAND.complete && ++commands === 1
        ? { kind: "failed", code, message: "refused" }
        : undefined,
    );
    const outcomes = outcomesOf(await bench.completeAll(entries, node));
    expect(outcomes).toEqual([code, successor, "MESSAGE_TOO_LARGE", successor, "effective"]);
    if (successor === "THROTTLED") await bench.completeAll(entries);
    expect((await bench.texts("next")).toSorted()).toEqual(["3", "unrelated"]);
  },
);

test("entries for one FIFO group are stored in order without a commit for each", async () => {
  const bench = await new Bench().setUp();
  await bench.create("next.fifo", FIFO);
  const bodies = numbered("m", 20);
  const entries = await bench.entriesFor(
    bodies.map((body) => ({ queue: "next.fifo", message: message(body, { groupId: "g" }) })),
  );
  const group = bench.groupOf("q");
  const { machine } = must(bench.cluster.leaderOf(group).engine.replica(group), "a replica");
  const before = machine.appliedIndex;
  await bench.completeAll(entries);
  expect(machine.appliedIndex - before).toBeLessThan(5);
  expect(await bench.texts("next.fifo")).toEqual(bodies);
});

test("a completion with an omission reason takes effect, and stores the reason", async () => {
  const bench = await new Bench().setUp();
  const id = await bench.sendOne("q", "job", { job: { keepResultMs: 60_000 } });
  const { receiptHandle } = await bench.receiveOne("q");
  const entry = { receiptHandle, omissionReason: "€".repeat(100), messages: [TO_QUEUE] };
  expect(outcomesOf(await bench.completeAll([{ requestId: "id", ...entry }]))).toEqual([
    "effective",
  ]);
  expect(await bench.result("q", id)).toEqual({ status: "done", failure: "€".repeat(85) });
  expect(await bench.texts("next")).toEqual(["follow-up"]);
});

test.each([LEVEL_MIN, LEVEL_MAX])(
  "at level %i, a result that looks like an omission reason is returned unchanged",
  async (pinnedLevel) => {
    const bench = await new Bench({ pinnedLevel }).setUp();
    const messageId = await bench.sendOne("q", "job", { job: { keepResultMs: 60_000 } });
    const { receiptHandle } = await bench.receiveOne("q");
    const result = new Uint8Array(Buffer.from("\xffkqueuey.omitted:too large", "latin1"));
    await bench.completeAll([{ receiptHandle, requestId: "id", result, messages: [] }]);
    const query = { messageIds: [messageId], waitMs: 0 };
    const found = await bench.run((broker) => broker.getResult(context(), "q", query));
    expect(found).toEqual([{ messageId, status: "done", result }]);
  },
);
