/** Tests the notes of `kqueuey doctor` about partitions, with real queues and scripted metrics. */
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { describeQueues } from "./described-queues.ts";
import { checkPartitions, checkSlots, type PartitionCheckDeps } from "./partition-checks.ts";

async function check(client: ClusterClient, changes: Partial<PartitionCheckDeps>) {
  const status = await client.clusterStatus();
  const { signal } = new AbortController();
  const deps = {
    client,
    status,
    nodes: [],
    signal,
    nowMs: Date.now(),
    metricsOf: () => Promise.resolve(""),
  };
  const findings = await checkPartitions({ ...deps, ...changes });
  return findings.map(({ what, next }) => `${what}; ${next}`);
}

test("a partitioned queue is named only if it has both slots and a group limit", async () => {
  const client = await setUp().client("q");
  const { signal } = new AbortController();
  const notes = async () =>
    checkSlots(await describeQueues(client, signal)).map(({ what }) => what);
  await client.setQueueAttributes("q", { partitions: 2, groupLimit: { inFlight: 1 } });
  expect(await notes()).toEqual([]);
  await client.queue("q").send({ body: "job", slot: "s", groupId: "g" });
  expect(await notes()).toEqual([expect.stringMatching(/^messages of one slot .*: q$/)]);
  await client.setQueueAttributes("q", { groupLimit: null });
  expect(await notes()).toEqual([]);
});

test("queues in group 0 are named, and so is a queue that has been draining for over an hour", async () => {
  const client = await setUp().client("q");
  await client.queue("q").send("left behind");
  await client.setQueueAttributes("q", { partitions: 2 });
  const { modifiedAtMs } = await client.describeQueue("q");
  const metricsOf = async () =>
    'kqueuey_queue_draining_partitions{queue="q"} 1\nkqueuey_queue_in_group_0{queue="old"} 1\n';
  const inGroup0 = expect.stringMatching(/group 0 .*: old; .* queue set old --partitions 1$/);
  expect(await check(client, { metricsOf, nowMs: modifiedAtMs + 60_000 })).toEqual([inGroup0]);
  expect(await check(client, { metricsOf, nowMs: modifiedAtMs + 7_200_000 })).toEqual([
    expect.stringMatching(/^earlier partitions of q .* at least 2 ?h.*, and still hold 1 message;/),
    inGroup0,
  ]);
});
