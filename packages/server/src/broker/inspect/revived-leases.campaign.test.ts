/** Tests what the leader knows about a lease that was renewed after its deadline. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";

test("a late renewal without a worker's name keeps the holder of the job", async () => {
  const bench = new JobBench();
  await bench.create("q", {});
  const id = await bench.sendOne("q", "slow");
  const { receiptHandle } = await bench.receiveOne("q", 1_000);
  const holder = (await bench.explain("q", id)).heldBy?.worker;
  expect(holder).toBeDefined();
  bench.cluster.advance(2_000);
  // A listing removes the records of ended leases.
  await bench.run((broker) => broker.listWorkers(context(), "q"));
  await bench.run((broker) =>
    broker.extend(context(), "q", [{ receiptHandle, visibilityTimeoutMs: 9_000 }], {
      revives: true,
    }),
  );
  expect((await bench.explain("q", id)).heldBy?.worker).toBe(holder);
});
