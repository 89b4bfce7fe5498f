/** Tests deduplication keys on standard topics. */
import { expect, test } from "vitest";
import { bodiesOf, message, numbered, WINDOWS } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { backUp, restoreCluster } from "../../backup/testing/group-backups.ts";

const HOUR_MS = 3_600_000;
const keyed = (key: string, body = key) => message(body, { deduplicationId: key });
const asDuplicate = (result: object | undefined) => ({ duplicate: true, ...result });

async function open(nodes: number, partitions = 1): Promise<PublishBench> {
  const bench = new PublishBench({ nodes });
  await bench.createTopic("t", { partitions });
  await bench.create("q");
  await bench.subscribe("t", "q");
  return bench;
}

test.each([1, 3])(
  "with %i partitions, a repeated key is a duplicate and a retry is not",
  async (partitions) => {
    const bench = await open(3, partitions);
    const batch = [keyed("a"), message("b"), keyed("a", "repeat"), keyed("c"), message("d")];
    const first = await bench.publish("t", batch, "call");
    expect(first.filter(({ duplicate }) => duplicate)).toEqual([
      asDuplicate({ ...first[0], matched: undefined }),
    ]);
    await bench.create("late");
    await bench.subscribe("t", "late");
    // The number of matches is not stored, so a retry reports that of the current subscriptions.
    const repeated = first.map((each) => (each.duplicate ? each : { ...each, matched: 2 }));
    expect(await bench.publish("t", batch, "call")).toEqual(repeated);
    expect(await bench.publish("t", [keyed("c", "other")], "other")).toEqual([
      asDuplicate(repeated[3]),
    ]);
    expect(bodiesOf(await bench.drain("q")).toSorted()).toEqual(["a", "b", "c", "d"]);
    expect(await bench.drain("late")).toEqual([]);
  },
);

test("a key belongs to one topic, and neither to its queues nor to a later topic of that name", async () => {
  const bench = await open(1);
  await bench.send("q", [keyed("k", "m0")]);
  await bench.publish("t", [keyed("k", "m1")]);
  await bench.deleteTopic("t");
  await bench.createTopic("t");
  await bench.subscribe("t", "q", { isRaw: false });
  await bench.publish("t", [keyed("k", "m2")]);
  const [sent, ...copies] = await bench.drain("q");
  expect(copies.map(({ deduplicationId }) => deduplicationId)).toEqual([
    sent?.deduplicationId,
    sent?.deduplicationId,
  ]);
});

test("former partitions stay until their keys have expired", async () => {
  const bench = await open(3);
  const keys = numbered("k", 8);
  const batch = keys.map((key) => keyed(key));
  const first = await bench.publish("t", batch.slice(0, 4));
  await bench.setTopic("t", { partitions: 3 });
  const second = await bench.publish("t", batch.slice(4));
  await bench.setTopic("t", { partitions: 2 });
  bench.cluster.advance(WINDOWS.keyMs - 3_000);
  expect(await bench.publish("t", batch, "call")).toEqual([...first, ...second].map(asDuplicate));
  expect(bodiesOf(await bench.drain("q")).toSorted()).toEqual(keys);
  bench.awaitRetirement("#t");
});

test("an archived key survives a restore, and expires after a day", async () => {
  const bench = await open(1);
  const first = await bench.publish("t", [keyed("k")], "call");
  bench.cluster.advance(130_000);
  expect(await bench.publish("t", [keyed("k")], "call")).toEqual(first);
  const file = await backUp(bench.cluster);
  const copy = new PublishBench(
    await restoreCluster(file, { nodes: 1, startMs: bench.cluster.nowMs() }),
  );
  copy.cluster.jump(23 * HOUR_MS);
  expect(await copy.publish("t", [keyed("k", "repeat")], "other")).toEqual(first.map(asDuplicate));
  copy.cluster.jump(3 * HOUR_MS);
  await copy.publish("t", [message("plain")]);
  await copy.publish("t", [keyed("k", "new")]);
  expect(bodiesOf(await copy.drain("q"))).toEqual(["k", "plain", "new"]);
});
