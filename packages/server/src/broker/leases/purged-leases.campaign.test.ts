/** Tests that a purge starts no job beside one that is still running, at each served level. */
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { bodiesOf, context } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";

/** Purges `q` while a job has a lease, and then sends a second job with the same fields. */
async function purgeWhileRunning(bench: JobBench, fields: Partial<NewMessage>): Promise<void> {
  await bench.sendOne("q", "first", fields);
  await bench.receiveOne("q", 5_000);
  await bench.run((broker) => broker.purgeQueue(context(), "q"));
  await bench.sendOne("q", "second", fields);
}

describe.each([LEVEL_MIN, LEVEL_MAX])("after a purge at level %i", (pinnedLevel) => {
  test("a concurrency limit holds until the running job's lease ends, despite a failover", async () => {
    const bench = new JobBench({ pinnedLevel });
    await bench.create("q", { jobs: { limit: { inFlight: 1 } } });
    await purgeWhileRunning(bench, {});
    bench.failOver("q");
    expect(await bench.receive("q")).toEqual([]);
    expect(bodiesOf(await bench.receive("q", { waitMs: 20_000 }))).toEqual(["second"]);
  });

  test.each([
    ["a job waits for the running job of its slot", { job: { slot: "backup" } }, []],
    ["a queue without slots or limits delivers at once", {}, ["second"]],
  ])("%s", async (_name, fields, bodies) => {
    const bench = new JobBench({ nodes: 1, pinnedLevel });
    await bench.create("q");
    await purgeWhileRunning(bench, fields);
    expect(await bench.texts("q")).toEqual(bodies);
  });
});
