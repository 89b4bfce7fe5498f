/** Tests that slow filters let other work run. */
import { monotonic, must } from "@kqueuey/base";
import { afterEach, expect, test, vi } from "vitest";
import { bodiesOf, context, message, numbered } from "../../../test/partition-bench.ts";
import { A, B, ONLY_A, PublishBench } from "../../../test/publish-bench.ts";
import { nodeHost } from "../../host/node-host.ts";
import { CallAborter } from "../call-signal.ts";
import { LARGE_MESSAGE_BYTES } from "./message-filter.ts";
import { runInSlices, TimeSlice } from "./time-slices.ts";

const LARGE = A.padEnd(LARGE_MESSAGE_BYTES);

/** Starts a cluster with three filters, each of which uses up its slice. */
async function open() {
  const bench = new PublishBench({ nodes: 1 });
  await bench.createTopic("t");
  for (const queue of numbered("q", 3)) {
    await bench.create(queue);
    await bench.subscribe("t", queue, ONLY_A);
  }
  return { bench, isOver: vi.spyOn(TimeSlice.prototype, "isOver", "get").mockReturnValue(true) };
}

afterEach(() => vi.restoreAllMocks());

test("steps continue in a later turn of the event loop after 10 ms", async () => {
  let nowMs = 0;
  function* steps(): Generator<void> {
    for (nowMs = 4; nowMs < 40; nowMs += 4) yield;
  }
  const host = { ...nodeHost, monotonicMs: () => monotonic(nowMs) };
  const ended = new Promise((resolve) => runInSlices(host, steps(), resolve));
  expect(nowMs).toBe(12);
  expect([await ended, nowMs]).toEqual([true, 40]);
});

test("a publish yields between the filters of a large message, and stops if its caller has gone", async () => {
  const { bench, isOver } = await open();
  await bench.publish("t", [message(LARGE)]);
  const signal = new CallAborter();
  isOver.mockClear().mockImplementation(() => {
    signal.abort();
    return true;
  });
  const call = bench.run((api) => api.publish({ ...context(), signal }, "t", [message(LARGE)]));
  await expect(call).rejects.toMatchObject({ code: "CANCELLED" });
  expect(isOver).toHaveBeenCalledOnce();
  expect(bodiesOf(await bench.drain("q2"))).toEqual([LARGE]);
});

test("follow-up messages arrive in order although each of their filters yields", async () => {
  const { bench, isOver } = await open();
  await bench.send("q0", [message("job")]);
  const { receiptHandle } = must((await bench.receive("q0"))[0], "the job");
  const messages = [LARGE, B, A].map((body) => ({
    queue: "t",
    isTopic: true,
    message: message(body),
  }));
  await bench.run((api) => api.complete(context(), "q0", { receiptHandle, messages }));
  expect(isOver).toHaveBeenCalledTimes(9);
  expect(bodiesOf(await bench.drain("q2"))).toEqual([LARGE, A]);
});
