/** Tests that a cluster at feature level 10 refuses costs with an error that a client does not retry. */
import { expect, test } from "vitest";
import { message } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";

const UNSUPPORTED = { code: "UNSUPPORTED", message: expect.stringContaining("cluster upgrade") };

test("below level 11, a send or a publish with a cost is refused with the next step", async () => {
  const bench = new PublishBench({ nodes: 1, pinnedLevel: 10 });
  await bench.createTopic("t");
  await bench.create("q");
  await bench.create("partitioned", { partitions: 2 });
  await bench.subscribe("t", "q");
  const job = { cost: 2 };
  const keyed = ["a", "b"].map((key) => message(key, { job, deduplicationId: key }));
  for (const messages of [[message("a", { job })], keyed]) {
    for (const call of [
      () => bench.send("q", messages),
      () => bench.send("partitioned", messages),
      () => bench.publish("t", messages),
    ])
      await expect(call()).rejects.toMatchObject(UNSUPPORTED);
  }
  await bench.send("q", [message("free", { job: { cost: 1 } })]);
  expect(await bench.drain("q")).toHaveLength(1);
});
