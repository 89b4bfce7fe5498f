/** Tests the detection of dead-letter queues and the expiry of its cache. */
import { create } from "@bufbuild/protobuf";
import { QueueFiguresSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { deadLetterQueuesOf } from "./dead-letter-queues.ts";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

/** Runs the detection for one queue that has no consumers. */
function look(queue: string): Promise<ReadonlySet<string>> {
  const figures = create(QueueFiguresSchema, { queue, available: 3, oldestMs: 300_000n });
  return deadLetterQueuesOf([figures], new AbortController().signal);
}

test("a dead-letter queue is known for one after the cluster could not be asked for a while", async () => {
  vi.stubGlobal("fetch", async () =>
    Response.json({ code: "unavailable", message: "no node leads" }, { status: 503 }),
  );
  expect([...(await look("orders-dead"))]).toEqual([]);
  vi.stubGlobal("fetch", async () => Response.json({ messages: [{ deadLetterSource: "orders" }] }));
  expect([...(await look("orders-dead"))]).toEqual(["orders-dead"]);
});

test("a queue that gets dead letters later is known for one, and not asked about all the time", async () => {
  vi.useFakeTimers();
  const answers = [{ messages: [{}] }, { messages: [{ deadLetterSource: "bills" }] }];
  vi.stubGlobal("fetch", async () => Response.json(answers.shift() ?? {}));
  expect([...(await look("bills-dead"))]).toEqual([]);
  vi.advanceTimersByTime(59_000);
  expect([...(await look("bills-dead"))]).toEqual([]);
  vi.advanceTimersByTime(1_000);
  expect([...(await look("bills-dead"))]).toEqual(["bills-dead"]);
});
