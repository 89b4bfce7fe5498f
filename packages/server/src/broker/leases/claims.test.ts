/** Tests claims and crashes between nodes, and that a cluster at feature level 8 ignores them. */
import { must } from "@kqueuey/base";
import { hasWorkerFlags } from "@kqueuey/queue";
import { expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";

const OPTIONS = { maxMessages: 2, visibilityTimeoutMs: 5_000, claimsLastAttempts: true };

test.each([
  [8, []],
  [9, ["unclaimed"]],
])("at level %i, the expired last attempts that return are %j", async (pinnedLevel, expected) => {
  const bench = new JobBench({ nodes: 3, pinnedLevel });
  await bench.createWithDeadLetters();
  for (const body of ["claimed", "unclaimed"]) await bench.sendOne("q", body);
  // Each node in turn serves the same request, so two of them forward it.
  for (let node = 0; node < 3; node++) {
    const delivery = await bench.run((broker) => broker.receive(context("a"), "q", OPTIONS));
    expect([delivery.requiresClaims, delivery.lastAttempts?.length]).toEqual([
      pinnedLevel === 9,
      2,
    ]);
    const entries = delivery.messages.map(({ receiptHandle }, at) => ({
      receiptHandle,
      visibilityTimeoutMs: 5_000,
      isClaim: at === 0 || undefined,
    }));
    delivery.written();
    expect(await bench.run((broker) => broker.extend(context(), "q", entries))).toMatchObject([
      { effective: true },
      { effective: true },
    ]);
  }
  bench.cluster.advance(6_000);
  expect(await bench.texts("q")).toEqual(expected);
});

test.each([8, 9])(
  "at level %i, a retry is recognised without its claim or crash",
  async (pinnedLevel) => {
    const bench = new JobBench({ nodes: 3, pinnedLevel });
    await bench.create("q");
    await bench.sendOne("q", "job");
    const { receiptHandle } = must((await bench.receive("q", OPTIONS))[0], "a message");
    for (const flag of [true, undefined] as const) {
      const claim = { receiptHandle, visibilityTimeoutMs: 5_000, isClaim: flag };
      const crash = { receiptHandle, delayMs: 0, isCrash: flag };
      expect([
        ...(await bench.run((broker) => broker.extend(context("a"), "q", [claim]))),
        ...(await bench.run((broker) => broker.release(context("b"), "q", [crash]))),
      ]).toMatchObject([{ effective: true }, { effective: true }]);
    }
  },
);

test("a claim is an ordinary extension if the leader cannot read it", async () => {
  const bench = new JobBench({ nodes: 1, pinnedLevel: 8 });
  await bench.create("q");
  await bench.sendOne("q", "job");
  const { receiptHandle } = await bench.receiveOne("q");
  const { engine } = must(bench.cluster.nodes[0], "a node");
  const call = engine.call.bind(engine);
  // A truncated command fails the same validation as a flagged one does in release 1.1.0.
  const calls = vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
    const isUnknown = request.kind === "command" && hasWorkerFlags(request.command);
    return call(
      group,
      isUnknown ? { ...request, command: request.command.subarray(0, -1) } : request,
      done,
    );
  });
  const claim = { receiptHandle, visibilityTimeoutMs: 5_000, isClaim: true } as const;
  expect(await bench.run((broker) => broker.extend(context(), "q", [claim]))).toMatchObject([
    { effective: true },
  ]);
  expect(calls.mock.calls.filter(([, { kind }]) => kind === "command")).toHaveLength(2);
});
