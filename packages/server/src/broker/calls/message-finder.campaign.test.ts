/** Tests the calls that look up a message by id, when the search of the moved messages gives up. */
import { NODE_CAPS } from "@kqueuey/base";
import { PARTIAL_SEARCH, QueueMachine } from "@kqueuey/queue";
import { NodeEngine } from "@kqueuey/replica";
import { expect, onTestFinished, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";

test.each([1, 2])(
  "a search of %i partitions that gives up reports no message as gone",
  async (partitions) => {
    const bench = new JobBench();
    await bench.createWithDeadLetters({ jobs: { historyMs: 3_600_000 } }, { partitions });
    const dead = await bench.deadLetter("q", "failing");
    const cancelled = await bench.sendOne("q", "unwanted");
    const cap = vi.spyOn(NODE_CAPS, "scannedPositions").mockReturnValue(true);
    onTestFinished(() => cap.mockRestore());

    const error = { code: "LIMIT_REACHED", message: PARTIAL_SEARCH };
    await expect(bench.explain("q", dead)).rejects.toMatchObject(error);
    await expect(bench.retry("q", dead)).rejects.toMatchObject(error);
    await expect(bench.cancel("dead", dead)).rejects.toMatchObject(error);
    expect(await bench.result("dead", dead)).toMatchObject({
      status: "unknown",
      failure: PARTIAL_SEARCH,
    });

    // Neither the retry of a call nor a record in the history depends on the search.
    for (let attempt = 0; attempt < 2; attempt++)
      expect(await bench.cancel("q", cancelled, "a-request")).toBe("cancelled");
    expect((await bench.explain("q", cancelled)).text).toContain("was cancelled");
  },
);

test("a match in one partition cancels the searches of the others", async () => {
  const bench = new JobBench();
  await bench.create("q", { partitions: 2 });
  const id = await bench.sendOne("q", "wanted");
  const spy = vi.spyOn(NodeEngine.prototype, "call");
  onTestFinished(() => spy.mockRestore());
  expect((await bench.explain("q", id)).sequence).toBeDefined();
  const signals = spy.mock.calls.flatMap(([, request]) =>
    request.kind === "inspect" && request.query.kind === "explain" ? [request.caller] : [],
  );
  expect(signals).toMatchObject([{ aborted: true }, { aborted: true }]);
});

test("only an explanation asks the leader to count the messages ahead", async () => {
  const bench = new JobBench();
  await bench.create("q", {});
  await bench.sendOne("q", "first");
  const id = await bench.sendOne("q", "wanted");
  const spy = vi.spyOn(QueueMachine.prototype, "explain");
  onTestFinished(() => spy.mockRestore());
  await bench.explain("q", id);
  await bench.cancel("q", id);
  expect(spy.mock.calls.map(([, , options]) => options?.omitsOrder)).toEqual([false, true]);
});
