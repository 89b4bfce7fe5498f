/** Tests claims, crashes and interruptions between nodes. */
import { LEVEL_MAX, LEVEL_MIN, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";

const OPTIONS = { maxMessages: 2, visibilityTimeoutMs: 5_000, claimsLastAttempts: true };

test("of two expired last attempts, only the unclaimed one returns", async () => {
  const bench = new JobBench({ nodes: 3 });
  await bench.createWithDeadLetters();
  for (const body of ["claimed", "unclaimed"]) await bench.sendOne("q", body);
  // Each node in turn serves the same request, so two of them forward it.
  for (let node = 0; node < 3; node++) {
    const delivery = await bench.run((broker) => broker.receive(context("a"), "q", OPTIONS));
    expect([delivery.requiresClaims, delivery.lastAttempts?.length]).toEqual([true, 2]);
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
  expect(await bench.texts("q")).toEqual(["unclaimed"]);
});

test.each([LEVEL_MIN, LEVEL_MAX])(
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

test("an interruption that is also postponed, final or a hold fails alone", async () => {
  const bench = new JobBench({ nodes: 3 });
  await bench.create("q");
  await bench.sendOne("q", "job");
  const { receiptHandle } = must((await bench.receive("q", OPTIONS))[0], "a message");
  const entries = [{ isPostponed: true }, { isFinal: true }, { holdGroupMs: 1 }, {}].map(
    (options) => ({ receiptHandle, delayMs: 60_000, isInterrupted: true as const, ...options }),
  );
  const invalid = { ok: false, error: { code: "INVALID_ARGUMENT" } };
  expect(await bench.run((broker) => broker.release(context(), "q", entries))).toMatchObject([
    invalid,
    invalid,
    invalid,
    { effective: true },
  ]);
  expect(await bench.receive("q", OPTIONS)).toMatchObject([{ receiveCount: 1 }]);
});
