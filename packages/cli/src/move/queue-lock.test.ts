/** Tests the takeover of a source's lock, without waiting between its polls. */
import { expect, onTestFinished, test, vi } from "vitest";
import { QueueLock } from "./queue-lock.ts";

vi.mock("node:timers/promises", () => ({ setTimeout: () => Promise.resolve() }));

test("a lock that is not renewed is taken over, and its former holder cannot free it", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let current = "";
  const lockExport = (_name: string, expected: string, token: string): Promise<string> => {
    if (current === expected) current = token;
    return Promise.resolve(current);
  };
  const newLock = () =>
    new QueueLock({ client: { lockExport }, name: "q" }, { notify: () => undefined });
  const [stalled, next] = [newLock(), newLock()];
  await stalled.acquire();
  await next.acquire();
  await vi.advanceTimersByTimeAsync(2_000);
  expect([await stalled.isLost(), await next.isLost()]).toEqual([true, false]);
  await stalled.release();
  expect(current).not.toBe("");
  await next.release();
  expect(current).toBe("");
});
