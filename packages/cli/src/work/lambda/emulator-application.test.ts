/** Tests that an abandoned invocation occupies the worker until the emulator has ended it. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { BatchApplication } from "../application.ts";
import { EmulatorApplication } from "./emulator-application.ts";
import { FUNCTION_TIMEOUT_MAX_MS } from "./lambda-environment.ts";

/** Starts an invocation with a job timeout of one second. */
function invoke(responseAfterMs: number) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const runBatch: BatchApplication["runBatch"] = (_, signal) =>
    new Promise((resolve, reject) => {
      setTimeout(() => resolve({ body: Buffer.from("done") }), responseAfterMs);
      signal.addEventListener("abort", () => reject(new Error("closed")));
    });
  const [job, worker] = [new AbortController(), new AbortController()];
  const application = new EmulatorApplication(
    { name: "", check: vi.fn(), close: vi.fn(), runBatch },
    { jobTimeoutMs: 1_000, stopping: worker.signal, log: vi.fn() },
  );
  const startedMs = Date.now();
  const ended = application
    .runBatch({ queue: "jobs", messages: [], body: new Uint8Array() }, job.signal)
    .then(({ body }) => body.toString(), String)
    .then((text) => [text, Date.now() - startedMs]);
  return { job, worker, outcome: () => vi.runAllTimersAsync().then(() => ended) };
}

test.each([
  [999, "done", 999],
  [5_000, "timed out after 1s", 5_000],
  [2 * FUNCTION_TIMEOUT_MAX_MS, "timed out after 1s", 1_000 + FUNCTION_TIMEOUT_MAX_MS],
])("an invocation of %d ms is reported as %j after %d ms", async (responseAfterMs, text, ms) => {
  expect(await invoke(responseAfterMs).outcome()).toEqual([text, ms]);
});

test.each([
  [false, 5_000],
  [true, 0],
])("an aborted invocation is awaited unless the worker stops (stops: %s)", async (stops, ms) => {
  const { job, worker, outcome } = invoke(5_000);
  job.abort();
  if (stops) worker.abort();
  expect(await outcome()).toEqual(["interrupted", ms]);
});
