/** Tests when the directory of a cluster is created and refreshed. */

import { expect, onTestFinished, test, vi } from "vitest";
import { clusterIdentity, renewIdentity } from "../broker/settings/cluster-identity.ts";
import { nodeHost } from "../host/node-host.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { DirectoryTracker } from "./cluster-directory.ts";

test("the tracker stops polling once the identity exists, and still notices a new identity", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const cluster = new MemoryCluster({ nodes: 3 });
  const { engine, settings } = cluster.leader;
  const tracker = new DirectoryTracker({
    engine,
    settings,
    host: { ...nodeHost, monotonicMs: cluster.host.monotonicMs },
  });
  tracker.start();
  expect(vi.getTimerCount()).toBe(1);
  await vi.advanceTimersByTimeAsync(100);
  cluster.advanceUntil("the identity exists", () => clusterIdentity(settings) !== undefined);
  await vi.advanceTimersByTimeAsync(100);
  expect(vi.getTimerCount()).toBe(0);

  const first = tracker.current;
  expect(first.identity).toBe(clusterIdentity(settings));
  cluster.advance(100);
  expect(tracker.current).toBe(first);

  await renewIdentity(nodeHost, settings, first.identity);
  cluster.advance(100);
  expect(tracker.current.identity).not.toBe(first.identity);
});
