/** The simulated cluster on which the cases and the programs are measured. */
import { assert } from "@kqueuey/base";
import { HEALTHY_NETWORK } from "@kqueuey/sim";
import type { ClusterPlan } from "../src/cluster/cluster-plan.ts";
import { StackCluster } from "../src/cluster/stack-cluster.ts";

/** The bytes of one mebibyte. */
export const MIB = 1_048_576;

const ONE_MS = { from: 1, to: 1 };
const INSTANT = { from: 0, to: 0 };

/** Healthy hardware with fixed latencies. No counted case writes enough to fill a segment or to cause a checkpoint. */
export const CLUSTER = {
  nodes: 3,
  network: { ...HEALTHY_NETWORK, delayMs: ONE_MS },
  disk: { readLatencyMs: INSTANT, writeLatencyMs: INSTANT, syncLatencyMs: ONE_MS },
  sizes: {
    walSegmentBytes: 8 * MIB,
    checkpointEveryBytes: 64 * MIB,
    retainedBytesMax: 64 * MIB,
    cacheBytesMax: 32 * MIB,
    reserveBytes: MIB,
  },
  memoryBytes: 1_024 * MIB,
} satisfies Partial<ClusterPlan>;

/** A server derives these limits from the memory of the machine. */
const FIXED_LIMITS = { connectionsMax: 10_000, waitingPollsMax: 10_000 };

/** Creates a cluster that differs from `CLUSTER` by `changes`. Its nodes have not started yet. */
export function createCluster(changes: Partial<ClusterPlan>, clientLatencyMs = 1): StackCluster {
  const options = { config: FIXED_LIMITS, clientLatencyMs, skipsCheckers: true };
  return new StackCluster({ ...CLUSTER, ...changes }, options);
}

/** Runs `body` on the cluster. Rejects if a process had an internal error, because the figures then mean nothing. */
export function runWithoutViolations<T>(stack: StackCluster, body: () => Promise<T>): Promise<T> {
  return stack.run(body).finally(() => {
    const violations = stack.result().violations.map(({ what }) => what);
    assert(violations.length === 0, violations.join("\n"));
  });
}
