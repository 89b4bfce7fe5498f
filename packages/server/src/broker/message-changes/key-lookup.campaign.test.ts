/** Tests that a cancellation by key reads no message whose key is remembered, and still finds every other message. */
import { must } from "@kqueuey/base";
import { QueueMachine } from "@kqueuey/queue";
import { afterEach, describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, intercept, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { backUp, restoreCluster } from "../../backup/testing/group-backups.ts";
import type { NewMessage } from "../broker.ts";

const HOUR_MS = 3_600_000;
const AT_ONCE = { outcome: "gone", peeks: 0 };
const keyed = (key: string, fields: Partial<NewMessage> = {}) =>
  message(key, { deduplicationId: key, ...fields });

afterEach(() => {
  vi.restoreAllMocks();
});

/** Cancels a key, and counts the pages of messages that the call reads. */
async function cancel(bench: JobBench, key: string, queue = "q") {
  const node = bench.cluster.nodes.at(-1) ?? bench.cluster.node;
  let peeks = 0;
  const spy = intercept(node, (_, request) => {
    if (request.kind === "inspect" && request.query.kind === "peek") peeks += 1;
    return undefined;
  });
  const outcome = await bench
    .run((broker) => broker.cancelMessage(context(), queue, { key }), node)
    .finally(spy.end);
  return { outcome, peeks };
}

/** Expects that the index misses a key, and that the search finds its message. */
async function expectFoundBySearch(bench: JobBench, key: string, queue = "q"): Promise<void> {
  const { outcome, peeks } = await cancel(bench, key, queue);
  expect({ key, outcome, hasSearched: peeks > 0 }).toEqual({
    key,
    outcome: "cancelled",
    hasSearched: true,
  });
}

async function sendBacklog(bench: JobBench, thousands: number): Promise<void> {
  for (const prefix of numbered("backlog", thousands))
    await bench.send(
      "q",
      numbered(`${prefix}-`, 1_000).map((key) => keyed(key)),
    );
}

/** Ends periods of the request ledger until the keys so far are only in the archive. */
async function archiveKeys(bench: JobBench): Promise<void> {
  for (const receiveWaitMs of [1, 2, 3]) {
    bench.cluster.jump(61_000);
    await bench.set("q", { receiveWaitMs });
  }
}

function machines({ cluster }: JobBench): QueueMachine[] {
  return cluster.nodes.flatMap(({ engine }) =>
    [...engine.replicas()].map(({ machine }) => machine),
  );
}

describe.each([1, 3])("a cancellation by key in a queue with %i partitions", (partitions) => {
  async function open(nodes = 1): Promise<JobBench> {
    const bench = new JobBench({ nodes });
    await bench.createWithDeadLetters({ partitions });
    return bench;
  }

  test("reads no message for an absent key, however the messages were sent, also after a failover", async () => {
    const bench = await open(3);
    await bench.create("source");
    await bench.sendOne("source", "step");
    const messages = [{ queue: "q", message: keyed("follow-up") }];
    await bench.complete("source", await bench.receiveOne("source"), { messages });
    bench.settle();
    await bench.send("q", [message("plain"), keyed("sent"), keyed("late", { delayMs: HOUR_MS })]);
    for (const key of ["replaced", "replacement"])
      await bench.send("q", [keyed(key, { job: { slot: "s" } })]);
    const imports = [
      { importId: "1", message: keyed("imported") },
      { importId: "import id", message: message("plain") },
    ];
    await bench.run((broker) => broker.importMessages(context(), "q", imports));
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
    bench.failOver("q");
    await archiveKeys(bench);
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
    for (const key of ["follow-up", "sent", "late", "replacement", "imported", "import id"])
      expect(await cancel(bench, key)).toEqual({ outcome: "cancelled", peeks: 0 });
  });

  test("finds messages whose keys have expired, and searches no more once they are gone", async () => {
    const bench = await open();
    await bench.send("q", [keyed("old"), keyed("delayed", { delayMs: 48 * HOUR_MS })]);
    await archiveKeys(bench);
    bench.cluster.jump(23 * HOUR_MS);
    await bench.send("q", [keyed("young")]);
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
    bench.cluster.jump(3 * HOUR_MS);
    await archiveKeys(bench);
    for (const key of ["old", "delayed"]) await expectFoundBySearch(bench, key);
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
  });

  test("finds a message whose key was evicted", async () => {
    const bench = await open();
    await bench.send("q", [keyed("evicted")]);
    await archiveKeys(bench);
    for (const archive of machines(bench).flatMap(({ meter }) => meter.archives)) {
      archive.beginEviction(archive.bytes);
      while (archive.continueEviction());
    }
    await bench.send("q", [keyed("young")]);
    await expectFoundBySearch(bench, "evicted");
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
  });

  test("finds a dead letter in its dead-letter queue, and a message that was moved from another queue", async () => {
    const bench = await open(3);
    await bench.deadLetter("q", "dead", { deduplicationId: "dead" });
    await expectFoundBySearch(bench, "dead", "dead");
    await bench.send("dead", [keyed("moved")]);
    await bench.run((broker) => broker.startMoveTask(context(), "dead", { destination: "q" }));
    bench.settle();
    await expectFoundBySearch(bench, "moved");
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
  });

  test("finds a dead letter that was redriven after its key had expired", async () => {
    const bench = await open();
    await bench.deadLetter("q", "redriven", { deduplicationId: "redriven" });
    await archiveKeys(bench);
    bench.cluster.jump(26 * HOUR_MS);
    await archiveKeys(bench);
    await bench.run((broker) => broker.startMoveTask(context(), "dead", {}));
    bench.settle();
    await expectFoundBySearch(bench, "redriven");
  });

  test("finds the copy of a published message", async () => {
    const bench = await open();
    const topics = new PublishBench(bench.cluster);
    await topics.createTopic("t");
    await topics.subscribe("t", "q");
    await topics.publish("t", [keyed("copy")]);
    bench.settle();
    await expectFoundBySearch(bench, "copy");
  });

  test("finds a key that was used again after a purge, and reads nothing for the purged ones", async () => {
    const bench = await open();
    await bench.send("q", [keyed("purged"), keyed("again")]);
    await bench.run((broker) => broker.purgeQueue(context(), "q"));
    await bench.send("q", [keyed("again")]);
    expect([await cancel(bench, "purged"), await cancel(bench, "absent")]).toEqual([
      AT_ONCE,
      AT_ONCE,
    ]);
    expect(await cancel(bench, "again")).toEqual({ outcome: "cancelled", peeks: 0 });
  });

  test("finds keys from before and after a change of the partitions", async () => {
    const bench = await open();
    await bench.send("q", [keyed("before")]);
    await bench.set("q", { partitions: 2 });
    await bench.send("q", [keyed("after")]);
    expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
    for (const key of ["before", "after"])
      expect(await cancel(bench, key)).toMatchObject({ outcome: "cancelled" });
  });

  test.each(["restart", "restore"])(
    "reads no message for an absent key after a %s",
    async (event) => {
      let bench = await open();
      await bench.send("q", [keyed("archived")]);
      await archiveKeys(bench);
      const { cluster } = bench;
      const { node } = cluster;
      if (event === "restore") {
        const file = await backUp(cluster);
        bench = new JobBench(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
      } else {
        // The node writes the archive's files, and finds them when it replays the log.
        cluster.advance(10_000);
        cluster.crash(node);
        cluster.restart(node);
        cluster.advanceUntil("every group has a leader", () => cluster.isServing);
      }
      expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
      expect(await cancel(bench, "archived")).toEqual({ outcome: "cancelled", peeks: 0 });
    },
  );

  test("finds a message from a checkpoint while the archive of its key has not arrived", async () => {
    const bench = await open();
    await bench.send("q", [keyed("restored")]);
    await archiveKeys(bench);
    const file = await backUp(bench.cluster);
    vi.spyOn(QueueMachine.prototype, "restorePeriod").mockReturnValue(true);
    const copy = new JobBench(
      await restoreCluster(file, { nodes: 1, startMs: bench.cluster.nowMs() }),
    );
    await copy.send("q", [keyed("young")]);
    await expectFoundBySearch(copy, "restored");
    expect(await cancel(copy, "absent")).toEqual(AT_ONCE);
  });
});

test("a key is found if the archive has a peer's incomplete copy of its period", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  await archiveKeys(bench);
  await bench.send("q", [keyed("evicted")]);
  const { machine } = must(bench.cluster.node.engine.replica(bench.groupOf("q")), "a replica");
  const closed = [...machine.archivedPeriods()];
  const startedAt = Math.max(...closed.map(({ endedAt }) => endedAt));
  machine.restorePeriod({ of: "keys", startedAt, endedAt: startedAt + 60_000, chunks: [] });
  await archiveKeys(bench);
  await expectFoundBySearch(bench, "evicted");
});

test("a cancelled job that still runs is found after a refused send has released its key", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q", { jobs: { maxMessages: 1 } });
  const messageId = await bench.sendOne("q", "running", { deduplicationId: "k" });
  await bench.receiveOne("q");
  await bench.run((broker) =>
    broker.cancelMessage(context(), "q", { messageId, includesRunning: true }),
  );
  await expect(bench.send("q", [keyed("k")])).rejects.toMatchObject({ code: "QUEUE_FULL" });
  expect(await cancel(bench, "k")).toEqual({ outcome: "in_flight", peeks: 1 });
});

test("only messages with forgotten keys count towards the limit of 10,000, unless the leader does not list them", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.createWithDeadLetters();
  await sendBacklog(bench, 11);
  expect(await cancel(bench, "absent")).toEqual(AT_ONCE);
  await bench.send("dead", [keyed("moved")]);
  await bench.run((broker) => broker.startMoveTask(context(), "dead", { destination: "q" }));
  bench.settle();
  expect(await cancel(bench, "absent")).toEqual({ outcome: "gone", peeks: 1 });
  expect(await cancel(bench, "moved")).toEqual({ outcome: "cancelled", peeks: 1 });
  // A leader replies without ranges if any message may have the key.
  for (const { jobs } of machines(bench))
    vi.spyOn(jobs, "unindexedRanges").mockReturnValue(undefined);
  await expect(cancel(bench, "absent")).rejects.toThrow("more than the 10000 messages");
});

test("a moved message is found behind more pages with replacements than the leader examines", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.createWithDeadLetters();
  for (const slot of numbered("s", 130)) {
    const inSlot = message("m", { job: { slot } });
    await bench.send("q", [inSlot, inSlot, ...Array.from({ length: 510 }, () => message("m"))]);
  }
  await bench.send("dead", [keyed("moved")]);
  await bench.run((broker) => broker.startMoveTask(context(), "dead", { destination: "q" }));
  bench.settle();
  const { outcome, peeks } = await cancel(bench, "moved");
  expect(outcome).toBe("cancelled");
  expect(peeks).toBeGreaterThan(1);
});
