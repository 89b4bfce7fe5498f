/** Tests the lock that makes a key's queue quota hold across nodes. */
import { expect, test, vi } from "vitest";
import { memorySettings } from "../../broker/settings/cluster-settings.ts";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { removeCreationLock, withCreationLock } from "./creation-lock.ts";

test("concurrent holders of a key's lock run one at a time, and a failure releases the lock", async () => {
  const { settings } = new MemoryCluster().node;
  const events: string[] = [];
  const create = async (): Promise<void> => {
    events.push("start");
    await new Promise((resolve) => setImmediate(resolve));
    events.push("end");
    throw new Error("rejected");
  };
  await Promise.allSettled(
    [1, 2, 3].map(() => withCreationLock(nodeHost, settings, "shop", create)),
  );
  expect(events.join(" ")).toBe("start end start end start end");
  await expect.poll(() => settings.list("locks/")).toMatchObject([{ value: "free" }]);
  await removeCreationLock(settings, "shop");
  expect(settings.list("locks/")).toEqual([]);
});

test("the lock of a holder that never finishes is taken over", async () => {
  vi.useFakeTimers();
  try {
    const settings = memorySettings();
    void withCreationLock(nodeHost, settings, "shop", () => new Promise(() => undefined));
    const second = withCreationLock(nodeHost, settings, "shop", () => Promise.resolve("created"));
    await vi.advanceTimersByTimeAsync(60_000);
    expect(await second).toBe("created");
  } finally {
    vi.useRealTimers();
  }
});
