/** Tests that the health check of the queues cannot make a scrape fail. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { HealthApi } from "../../broker/health-api.ts";
import { Exposition } from "./exposition.ts";
import { addQueueFindings } from "./queue-findings.ts";

const PROMETHEUS_TIMEOUT_MS = 10_000;

test("a scrape reports the health of the queues as unknown if their check would outlast its timeout", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const stalled: HealthApi = { getQueueHealth: () => new Promise(() => {}) };
  const exposition = new Exposition();
  const ended = vi.fn();
  const adding = addQueueFindings(exposition, stalled, { queuesMax: 500, names: new Set() });
  void adding.then(ended);
  await vi.advanceTimersByTimeAsync(PROMETHEUS_TIMEOUT_MS - 1);
  expect(ended).toHaveBeenCalled();
  expect(exposition.bytes().toString()).toContain(
    'kqueuey_queue_finding{queue="",finding="unknown"} 1',
  );
});
