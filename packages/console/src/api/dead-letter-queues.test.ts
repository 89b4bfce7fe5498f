/** Tests the detection of dead-letter queues and the expiry of its cache. */
import { create } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { deadLetterQueuesOf } from "./dead-letter-queues.ts";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

/** Runs the detection for one queue that has no consumers. */
function detect(queue: string): Promise<ReadonlySet<string>> {
  const stats = create(QueueStatsSchema, { queue, available: 3, oldestMs: 300_000n });
  return deadLetterQueuesOf([stats], new AbortController().signal);
}

test("a failed check is not cached, so a dead-letter queue is detected once the cluster responds", async () => {
  vi.stubGlobal("fetch", async () =>
    Response.json({ code: "unavailable", message: "no node leads" }, { status: 503 }),
  );
  expect([...(await detect("orders-dead"))]).toEqual([]);
  vi.stubGlobal("fetch", async () => Response.json({ messages: [{ deadLetterSource: "orders" }] }));
  expect([...(await detect("orders-dead"))]).toEqual(["orders-dead"]);
});

test("a result is cached for a minute, after which a new dead-letter queue is detected", async () => {
  vi.useFakeTimers();
  const responses = [{ messages: [{}] }, { messages: [{ deadLetterSource: "bills" }] }];
  vi.stubGlobal("fetch", async () => Response.json(responses.shift() ?? {}));
  expect([...(await detect("bills-dead"))]).toEqual([]);
  vi.advanceTimersByTime(59_000);
  expect([...(await detect("bills-dead"))]).toEqual([]);
  vi.advanceTimersByTime(1_000);
  expect([...(await detect("bills-dead"))]).toEqual(["bills-dead"]);
});
