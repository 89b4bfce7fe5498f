/** Tests that a batch cap travels between nodes. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";

test("a message that was returned with a batch cap reports that cap", async () => {
  const bench = new JobBench({ nodes: 3 });
  // The queues have different leaders, so some of the grants are forwarded.
  for (const queue of ["a", "b", "c"]) {
    await bench.create(queue);
    await bench.send(queue, [{ body: encodeUtf8("x"), attributes: [] }]);
    await bench.release(queue, await bench.receiveOne(queue), {
      isPostponed: true,
      batchCap: 300,
    });
    const { receiveCount, batchCap } = await bench.receiveOne(queue);
    expect([receiveCount, batchCap]).toEqual([1, 300]);
  }
});
