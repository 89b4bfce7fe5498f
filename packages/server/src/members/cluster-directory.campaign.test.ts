/** Tests when the directory of a cluster is created and refreshed. */

import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { clusterIdentity, renewIdentity } from "../broker/settings/cluster-identity.ts";
import type { Host } from "../host/host-port.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { DirectoryTracker } from "./cluster-directory.ts";

test("the tracker stops polling once the identity exists, and still notices a new identity", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { engine, settings } = cluster.leader;
  const timers = new Set<() => void>();
  const after: Host["after"] = (_, run) => {
    timers.add(run);
    return () => void timers.delete(run);
  };
  const fireTimers = (): void => {
    const due = [...timers];
    timers.clear();
    for (const run of due) run();
  };
  const tracker = new DirectoryTracker({ engine, settings, host: { ...cluster.host, after } });
  tracker.start();
  fireTimers();
  expect(timers.size).toBe(1);
  await setImmediate();
  cluster.advanceUntil("the identity exists", () => clusterIdentity(settings) !== undefined);
  fireTimers();
  expect(timers.size).toBe(0);

  const first = tracker.current;
  expect(first.identity).toBe(clusterIdentity(settings));
  cluster.advance(100);
  expect(tracker.current).toBe(first);

  await renewIdentity(cluster.host, settings, first.identity);
  cluster.advance(100);
  expect(tracker.current.identity).not.toBe(first.identity);
});
