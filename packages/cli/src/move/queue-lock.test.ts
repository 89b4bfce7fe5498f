/** Tests the takeover of a source's lock, in virtual time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { QueueLock } from "./queue-lock.ts";

test("a lock that is not renewed is taken over, and its former holder cannot free it", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let current = "";
  const lockExport = (_name: string, expected: string, token: string): Promise<string> => {
    if (current === expected) current = token;
    return Promise.resolve(current);
  };
  let isCutOff = false;
  const newLock = (call: typeof lockExport) =>
    new QueueLock({ client: { lockExport: call }, name: "q" }, { notify: () => undefined });
  const stalled = newLock((...args) =>
    isCutOff ? Promise.reject(new Error("down")) : lockExport(...args),
  );
  const next = newLock(lockExport);
  await stalled.acquire();
  isCutOff = true;
  await Promise.all([next.acquire(), vi.advanceTimersByTimeAsync(8_000)]);
  isCutOff = false;
  await vi.advanceTimersByTimeAsync(2_000);
  expect([await stalled.isLost(), await next.isLost()]).toEqual([true, false]);
  await stalled.release();
  expect(current).not.toBe("");
  await next.release();
  expect(current).toBe("");
});
