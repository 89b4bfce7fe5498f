/** Tests the health check of more queues than one response of a leader has. */
import { expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message, numbered } from "../../../test/partition-bench.ts";
import { QUEUES_PER_REQUEST } from "../inspect/queue-stats.ts";

test("thousands of queues hide neither a full queue nor each other's backlogs, and share one check", async () => {
  const bench = new JobBench({ nodes: 1 });
  const { node } = bench.cluster;
  const names = numbered("q", QUEUES_PER_REQUEST + 100);
  const options = { attributes: {}, extra: {}, tags: {} };
  for (let from = 0; from < names.length; from += 100) {
    const created = names.slice(from, from + 100).map(async (queue) => {
      await node.broker.createQueue(context(), queue, options);
      await node.broker.send(context(), queue, [message("job")]);
    });
    await bench.finish(Promise.all(created));
  }
  await bench.create("zz-full", { jobs: { maxMessages: 1 } });
  await bench.sendOne("zz-full", "later", { delayMs: 600_000 });
  bench.cluster.advance(70_000);
  const calls = vi.spyOn(node.engine, "call");
  const queries = () => calls.mock.calls.filter(([, { kind }]) => kind === "inspect").length;
  const check = () =>
    bench.run((broker) => broker.getQueueHealth(context(), { queue: "", search: "" }));
  const health = await check();
  const total = names.length + 1;
  expect(health).toMatchObject({ queueCount: total, diagnosedCount: total, unknownCount: 0 });
  expect(health.findings).toHaveLength(50);
  expect(health.findings[0]).toMatchObject({ subject: "zz-full", kind: "full" });
  expect(health.withoutWorkers.count).toBe(names.length);
  const cost = queries();
  expect(cost).toBeLessThan(250);
  await check();
  expect(queries()).toBe(cost);
  bench.cluster.advance(5_000);
  await check();
  expect(queries()).toBe(2 * cost);
});
