/** Tests that suspects take turns. The endpoint's methods are replaced, so the test opens no connection. */
import { expect, onTestFinished, test, vi } from "vitest";
import { BrokenConnection, HttpEndpoint } from "./http-endpoint.ts";
import { SuspectJobs } from "./suspect-jobs.ts";

test("a suspect returns to the queue, and then does not start until the previous one has ended or has run for five seconds", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const endpoint = new HttpEndpoint(new URL("http://application.invalid"), undefined);
  const started: ((error: Error) => void)[] = [];
  vi.spyOn(endpoint, "probe").mockResolvedValue(undefined);
  vi.spyOn(endpoint, "post").mockImplementation((_, connection) =>
    connection === "pooled"
      ? Promise.reject(new BrokenConnection("reset"))
      : new Promise((_resolve, reject) => void started.push(reject)),
  );
  const { signal } = new AbortController();
  const suspects = new SuspectJobs(endpoint, signal, () => undefined);
  const post = { headers: [], body: new Uint8Array(), signal };
  for (const id of ["a", "b", "c"])
    await expect(suspects.post([id], post)).rejects.toMatchObject({ name: "Postpone", delayMs: 0 });
  expect(started).toHaveLength(0);
  void Promise.allSettled(["a", "b", "c"].map((id) => suspects.post([id], post)));
  await vi.advanceTimersByTimeAsync(4_999);
  expect(started).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(started).toHaveLength(2);
  started[1]?.(new BrokenConnection("reset"));
  await vi.advanceTimersByTimeAsync(0);
  expect(started).toHaveLength(3);
});
