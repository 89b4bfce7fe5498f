/** Tests that an extension of an expired lease leaves the attempts of its message alone, at each served level. */
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";
import type { ReceiptResult } from "../broker.ts";

/** Delivers a message once, and lets its lease expire into a backoff of ten seconds. */
async function backOff(pinnedLevel: number) {
  const bench = new JobBench({ nodes: 1, pinnedLevel });
  await bench.create("q", { jobs: { retry: { initialMs: 10_000, maxMs: 10_000 } } });
  const id = await bench.sendOne("q", "job");
  const { receiptHandle } = await bench.receiveOne("q", 1_000);
  bench.cluster.advance(2_000);
  const { broker } = bench.cluster;
  const extend = (...durations: readonly number[]) => {
    const entries = durations.map((visibilityTimeoutMs) => ({
      receiptHandle,
      visibilityTimeoutMs,
    }));
    return broker.extend(context(), "q", entries, { revives: true });
  };
  return { bench, extend, id };
}

type Scenario = (given: Awaited<ReturnType<typeof backOff>>) => Promise<readonly ReceiptResult[]>;

describe.each([LEVEL_MIN, LEVEL_MAX])("at level %i, a late extension", (level) => {
  test.each<[string, Scenario]>([
    ["after a release", ({ extend }) => extend(0).then(() => extend(2_000))],
    ["beside a release", async ({ extend }) => (await Promise.all([extend(0), extend(2_000)]))[1]],
    ["in one batch with a release", ({ extend }) => extend(0, 2_000)],
    [
      "after a rescheduling",
      ({ bench, extend, id }) => bench.reschedule("q", id, 0).then(() => extend(2_000)),
    ],
  ])("%s keeps the attempts", async (_name, scenario) => {
    const given = await backOff(level);
    const { bench } = given;
    const results = await bench.finish(scenario(given));
    expect(results.at(-1)).toMatchObject({ effective: true });
    bench.cluster.advance(13_000);
    expect(await bench.receiveOne("q")).toMatchObject({ receiveCount: 2 });
  });

  test("during the backoff renews the lease", async () => {
    const { bench, extend } = await backOff(level);
    expect(await bench.finish(extend(2_000))).toMatchObject([{ effective: true }]);
  });
});
