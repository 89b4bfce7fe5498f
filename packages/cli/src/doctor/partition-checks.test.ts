/** Tests the notes of `kqueuey doctor` about partitions. */
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { describeQueues } from "./described-queues.ts";
import { checkPartitions, checkSlots } from "./partition-checks.ts";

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
  await client.createQueue("new");
  const { signal } = new AbortController();
  const deps = { client, status: await client.clusterStatus(), nodes: [], signal };
  const { queues } = await describeQueues(client, signal);
  const { raftGroup: _, ...ungrouped } = await client.describeQueue("new");
  const described = { queues: [...queues, { ...ungrouped, name: "old" }], isPartial: false };
  const check = async (afterMs: number) => {
    const findings = await checkPartitions(deps, described, ungrouped.modifiedAtMs + afterMs);
    return findings.map(({ what, next }) => `${what}; ${next}`);
  };
  const inGroup0 = expect.stringMatching(/group 0 .*: old; .* queue set old --partitions 1$/);
  expect(await check(60_000)).toEqual([inGroup0]);
  expect(await check(7_200_000)).toEqual([
    expect.stringMatching(/^earlier partitions of q .* at least 2 ?h.*, and still hold 1 message;/),
    inGroup0,
  ]);
});
