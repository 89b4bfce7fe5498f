/** Tests that the first attempt of a call is not executed again if it arrives after the call's retry. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";
import type { CallContext } from "../broker.ts";

const first = (): CallContext => ({ isFirstTry: true, ...context("id") });
const retry = (): CallContext => ({ isRetry: true, ...context("id") });

function send(bench: JobBench, call: CallContext): Promise<unknown> {
  return bench.run((broker) => broker.send(call, "q", [message("m")]));
}

test.each([
  ["a queue in a data group", {}, {}],
  ["a partitioned queue", {}, { partitions: 3 }],
  ["a queue in group 0", { nodes: 1, placement: { isDisabled: true } }, {}],
])("%s stores a send once if its first attempt arrives last", async (_, options, attributes) => {
  const bench = new JobBench(options);
  await bench.create("q", attributes);
  const sent = await send(bench, retry());
  if (bench.cluster.nodes.length > 1) bench.failOver("q");
  expect(await send(bench, first())).toEqual(sent);
  expect(await bench.texts("q")).toEqual(["m"]);
});

test.each([
  [1, 3],
  [3, 2],
  [3, 1],
])(
  "a late first attempt is recognised after a change from %i to %i partitions",
  async (from, to) => {
    const bench = new JobBench();
    await bench.create("q", { partitions: from });
    const sent = await send(bench, retry());
    await bench.set("q", { partitions: to });
    bench.settle();
    expect(bench.stagesOf("q")).toContain("sealed");
    expect(await send(bench, first())).toEqual(sent);
    expect(await bench.texts("q")).toEqual(["m"]);
  },
);

test("two callers with the same request id both store their message across a change of partitions", async () => {
  const bench = new JobBench();
  await bench.create("q");
  await send(bench, first());
  await bench.set("q", { partitions: 2 });
  bench.settle();
  await send(bench, first());
  expect(await bench.texts("q")).toEqual(["m", "m"]);
});

test("two callers with the same request id both store their message, even if one of them retries", async () => {
  const bench = new JobBench();
  await bench.create("q");
  for (const call of [first(), retry(), first()]) await send(bench, call);
  expect(await bench.texts("q")).toEqual(["m", "m"]);
});

test("the late first attempt of a receive leases no further message", async () => {
  const bench = new JobBench();
  await bench.create("q");
  await bench.sendEach("q", ["a", "b"]);
  for (const call of [retry(), first()])
    await bench.run((broker) => broker.receive(call, "q", { maxMessages: 1, waitMs: 0 }));
  expect(await bench.texts("q")).toEqual(["b"]);
});
