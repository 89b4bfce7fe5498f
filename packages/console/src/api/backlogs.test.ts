/** Tests that the overview finds stalled backlogs beyond the queues that it streams. */
import { create } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import {
  examineBacklogs,
  mergeBacklogs,
  needsScan,
  STREAMED_QUEUES,
  scanRemainingBacklogs,
} from "./backlogs.ts";

afterEach(() => vi.unstubAllGlobals());

const OLD = Array.from({ length: STREAMED_QUEUES }, (_, at) =>
  create(QueueStatsSchema, { queue: `old-${at}`, available: 1, oldestMs: 900_000n }),
);

test("no scan is needed if the streamed queues include every old backlog", () => {
  const young = create(QueueStatsSchema, { queue: "young", available: 1, oldestMs: 500n });
  expect(needsScan(OLD.slice(1))).toBe(false);
  expect(needsScan([...OLD.slice(1), young])).toBe(false);
  expect(needsScan(OLD)).toBe(true);
});

test("a dead-letter queue beyond the streamed queues is found, and every backlog is counted", async () => {
  vi.stubGlobal("fetch", async (url: string) =>
    Response.json(
      url.endsWith("/ListQueueStats")
        ? { queues: [{ queue: "refunds-dead", available: 557, oldestMs: "70000" }] }
        : { messages: [{ deadLetterSource: "refunds" }] },
    ),
  );
  const { signal } = new AbortController();
  const { urgent, omitted, deadLetterQueues } = mergeBacklogs(
    await examineBacklogs(OLD, signal),
    await scanRemainingBacklogs(signal),
  );
  expect(urgent[0]?.queue).toBe("refunds-dead");
  expect(deadLetterQueues.has("refunds-dead")).toBe(true);
  expect(urgent.length + omitted).toBe(STREAMED_QUEUES + 1);
});
