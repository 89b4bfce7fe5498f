/** Runs a sender and a worker on the queue `work` while a cluster changes its version. */
import { expect } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

/** A running load. */
export interface BackgroundLoad {
  /** Waits until the cluster has confirmed 100 more messages. */
  readonly waitForProgress: () => Promise<void>;
  /** Drains the queue, and expects that its history violates no guarantee. */
  readonly finish: () => Promise<void>;
}

/** Creates the queue, starts the load and waits for its first messages. */
export async function startLoad(cluster: Cluster): Promise<BackgroundLoad> {
  const workload = new Workload({ endpoints: cluster.endpoints, queue: "work", sendPauseMs: 150 });
  const { history } = workload;
  await workload.createQueue({ visibilityTimeoutMs: 3_000 });
  workload.startSenders(1);
  workload.startWorkers(1);
  const waitForProgress = async (): Promise<void> => {
    const goal = history.acknowledgedCount + 100;
    await until(() => history.acknowledgedCount >= goal, { what: "100 more sends" });
  };
  const finish = async (): Promise<void> => {
    workload.startWorkers(2);
    await workload.drain();
    expect(history.violations()).toEqual([]);
  };
  await waitForProgress();
  return { waitForProgress, finish };
}
