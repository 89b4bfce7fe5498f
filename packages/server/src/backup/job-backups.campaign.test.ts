/** Tests that a restored backup has the state of every job control feature. */
import { expect, test } from "vitest";
import { JobBench } from "../../test/job-bench.ts";
import { context, message } from "../../test/partition-bench.ts";
import { backUp, restoreCluster } from "./testing/group-backups.ts";

test("a restored cluster has the job attributes, options, attempts, results and schedules of its backup", async () => {
  const bench = new JobBench();
  await bench.createWithDeadLetters({
    jobs: { retry: { initialMs: 1_000 }, limit: { inFlight: 1 }, strictPriority: true },
  });
  await bench.create("ticks");
  const dead = await bench.deadLetter("q", "dead");
  const done = await bench.sendOne("q", "done", { job: { keepResultMs: 3_600_000 } });
  const messages = [{ queue: "ticks", message: message("follow-up") }];
  await bench.complete("q", await bench.receiveOne("q"), { result: "42", messages });
  await bench.sendOne("q", "replaced", { job: { slot: "s" } });
  await bench.sendOne("q", "urgent", { job: { priority: "high" } });
  await bench.put("ticks", "once", { timing: { everyMs: 120_000 } });
  await bench.put("ticks", "skip", { timing: { everyMs: 400_000 }, missed: "skip" });
  const { attributes } = await bench.describe("q");
  const file = await backUp(bench.cluster);

  // Every tick up to this time is more than a minute late.
  const startMs = bench.cluster.nowMs() + 680_000;
  const copy = new JobBench(await restoreCluster(file, { nodes: 2, startMs }));
  copy.settle();
  expect((await copy.describe("q")).attributes).toEqual(attributes);
  expect(await copy.result("q", done)).toMatchObject({ status: "done", result: "42" });
  expect((await copy.explain("q", dead)).job?.attempts).toMatchObject([{ failure: "broken" }]);
  await copy.sendOne("q", "replacement", { job: { slot: "s" } });
  expect(await copy.texts("q")).toEqual(["urgent", "replacement"]);
  expect((await copy.texts("ticks")).toSorted()).toEqual(["follow-up", "once"]);
  expect(await copy.retry("q", dead)).toBe("retried");
  copy.settle();
  expect(await copy.texts("q")).toEqual(["dead"]);
});

test("a group that was paused in a backup gets no lease until it is resumed", async () => {
  const bench = new JobBench();
  const pause = (on: JobBench, isPaused: boolean): Promise<void> =>
    on.run((broker) => broker.pauseGroup(context(), "q", { groupId: "g", isPaused }));
  await bench.create("q", { partitions: 2 });
  for (const body of ["a", "b", "c"]) await bench.sendOne("q", body, { groupId: "g" });
  await bench.receiveOne("q");
  await pause(bench, true);
  const copy = new JobBench(
    await restoreCluster(await backUp(bench.cluster), { nodes: 1, startMs: bench.cluster.nowMs() }),
  );
  await copy.sendOne("q", "other");
  expect(await copy.texts("q")).toEqual(["other"]);
  await pause(copy, false);
  expect((await copy.texts("q")).toSorted()).toEqual(["a", "b", "c"]);
});

test("a restored managed dead-letter queue returns its messages with their options", async () => {
  const bench = new JobBench();
  await bench.create("q", { jobs: { attempts: 3 } });
  const job = { slot: "s", priority: "low", ttlMs: 60_000, keepResultMs: 60_000 } as const;
  const id = await bench.deadLetter("q", "a", { groupId: "g", job });
  const copy = new JobBench(
    await restoreCluster(await backUp(bench.cluster), { nodes: 1, startMs: bench.cluster.nowMs() }),
  );
  expect((await copy.describe("q")).attributes.jobs?.attempts).toBe(3);
  expect(await copy.retry("q", id)).toBe("retried");
  expect(await copy.peek("q")).toMatchObject([
    {
      groupId: "g",
      job: { slot: "s", priority: "low", expiresInMs: expect.any(Number), keepsResult: true },
    },
  ]);
});
