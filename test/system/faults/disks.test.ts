/** Injects full, stalled and slow disks into a cluster under load. Each node has its own file system. */
import { randomUUID } from "node:crypto";
import { describe, expect } from "vitest";
import { HttpQueue } from "../harness/http-queue.ts";
import { CallFailure, call, callWithRetries, listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { disksUnavailable, throttlingUnavailable } from "../lab/capabilities.ts";
import { startFaultTest, testUnless } from "../nemesis/fixture.ts";
import type { Testbed } from "../nemesis/testbed.ts";

const DISK_BYTES = 160 * 1_048_576;
const BODY_BYTES = 200_000;
/** The lag, in Raft log entries, at which a node counts as having fallen behind. */
const FAR_BEHIND = 200;

/** Sends one message to the leader. Returns "stored", or the error code if it is rejected. */
async function sendOne(testbed: Testbed, queue = "bulk", groupId?: string): Promise<string> {
  const url = testbed.cluster.url(await testbed.findLeader());
  const message = {
    text: "x".repeat(BODY_BYTES),
    groupId,
    deduplicationId: queue.endsWith(".fifo") ? randomUUID() : undefined,
  };
  try {
    const response = await call(url, "QueueService/Send", { queue, messages: [message] });
    return listAt(response, "results").length === 1 ? "stored" : "nothing";
  } catch (error) {
    if (error instanceof CallFailure) return error.code;
    throw error;
  }
}

describe("disk faults", () => {
  testUnless(
    disksUnavailable(),
    "with two of three disks full, sends are rejected until space is freed, while acknowledgements continue",
    async () => {
      const { testbed, finish } = await startFaultTest({ diskBytes: DISK_BYTES });
      const leader = await testbed.findLeader();
      await callWithRetries(testbed.cluster.url(leader), "QueueService/CreateQueue", {
        queue: "bulk",
      });
      await callWithRetries(testbed.cluster.url(leader), "QueueService/CreateQueue", {
        queue: "bulk.fifo",
        attributes: { fifo: {} },
      });
      // The workers of the load may have emptied their queues by the time that the disks are full.
      const backlog = await HttpQueue.create(testbed.cluster.url(leader), "backlog");
      await backlog.send(1);
      const followers = testbed.ids.filter((id) => id !== leader);
      for (const id of followers) await testbed.disks?.fill(id);
      // The WAL has preallocated space, so sends fail only after that is used up.
      const bothAreFull = async (): Promise<boolean> => {
        const reports = await Promise.all(followers.map((id) => testbed.cluster.conditions(id)));
        return reports.every((conditions) => conditions.includes("disk.full"));
      };
      let bytes = 0;
      for (let queue = "bulk"; ;) {
        const result = await sendOne(testbed, queue);
        // While only one disk is full, that node rejects sends until it has handed over its groups.
        if (result === "STORAGE_FULL" && (await bothAreFull())) break;
        // One queue is refused at its share, so it takes several to fill the disks.
        if (result === "STORAGE_FULL") {
          queue = `bulk-${randomUUID()}`;
          await callWithRetries(testbed.cluster.url(leader), "QueueService/CreateQueue", { queue });
        }
        if (result === "stored") bytes += BODY_BYTES;
        expect(bytes).toBeLessThan(DISK_BYTES);
      }
      expect(await sendOne(testbed, "bulk", "tenant")).toBe("STORAGE_FULL");
      // This queue is in another group, whose leader learns of the full disks with the next status of its peers.
      await until(async () => (await sendOne(testbed, "bulk.fifo", "tenant")) === "STORAGE_FULL", {
        what: "a send to another group to be rejected",
      });
      const deliveries = await backlog.receive(20_000);
      expect(await backlog.tombstone(deliveries)).toEqual(["effective"]);
      for (const id of followers) testbed.disks?.removeBallast(id);
      await until(async () => (await sendOne(testbed)) === "stored", {
        what: "a send to succeed after space was freed",
      });
      expect(await finish()).toEqual([]);
      expect(testbed.cluster.running).toEqual(testbed.ids);
    },
  );

  testUnless(
    disksUnavailable(),
    "a leader with a full disk hands over all its groups, and catches up after the queue is purged",
    async () => {
      const { testbed, finish } = await startFaultTest({ diskBytes: 4 * DISK_BYTES });
      const { cluster } = testbed;
      const full = await testbed.findLeader();
      const applied = async (id: number): Promise<number> =>
        (await cluster.progress(id, testbed.group)).appliedIndex;
      await testbed.disks?.fill(full);
      const isFarBehind = async (): Promise<boolean> =>
        (await applied(cluster.otherThan(full))) - (await applied(full)) > FAR_BEHIND;
      const leaders = async (): Promise<number[]> =>
        (await cluster.status(cluster.otherThan(full))).groups.map(({ leader }) => leader);
      await testbed.withBulk(
        { what: "the full node to fall behind", isEnough: isFarBehind },
        async () => {
          await expect.poll(leaders).not.toContain(full);
        },
      );
      await testbed.waitUntilHealthy();
      expect(await finish()).toEqual([]);
    },
  );

  testUnless(
    disksUnavailable(),
    "a stalled or slow disk loses no acknowledged message",
    async () => {
      const { load, nemesis, finish } = await startFaultTest();
      await nemesis.inject({ kind: "stalled-disk", target: "leader", durationMs: 2_500 });
      await load.waitForSends(50);
      await nemesis.inject({ kind: "stalled-disk", target: "follower", durationMs: 1_500 });
      await load.waitForSends(50);
      if (throttlingUnavailable() === undefined) {
        const slow = {
          kind: "slow-disk",
          target: "leader",
          writesPerSecond: 20,
          durationMs: 2_500,
        } as const;
        await nemesis.inject(slow);
        await load.waitForSends(50);
      }
      expect(await finish()).toEqual([]);
    },
  );
});
