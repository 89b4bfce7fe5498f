/** Runs an ordinary program in virtual time, and measures what its users would notice. */
import { assert } from "@kqueuey/base";
import type { SimCluster } from "@kqueuey/sim";
import type { ClusterPlan } from "../../src/cluster/cluster-plan.ts";
import { CLUSTER, createCluster, runWithoutViolations } from "../cluster.ts";
import type { Measurement } from "../measurement.ts";
import { Application } from "./application.ts";
import { FIGURE } from "./figures.ts";

/** One program. Its figures cover the whole run, including the time that its last jobs need after `run`. */
export interface Program {
  readonly description: string;
  /** The differences from the cluster of the counted cases. */
  readonly cluster?: Partial<ClusterPlan>;
  /** Creates the queues, starts the workers and sends the jobs. It asserts that its special events have happened. */
  run(app: Application): Promise<void>;
}

interface NodeUsage {
  /** The highest value of `kqueuey_job_memory_bytes` on any node. */
  peakMemoryBytes: number;
  /** The bytes that all nodes have read from their disks. */
  readBytes: number;
}

const KIB = 1_024;

/** Measures a program. Rejects if it has finished no job, or has left other jobs than its failing ones stored. */
export function measureProgram(program: Program, seed: number): Promise<Measurement> {
  const { syncMs, clientLatencyMs, startMs } = timingOf(seed);
  const disk = { ...CLUSTER.disk, syncLatencyMs: { from: syncMs, to: syncMs } };
  const stack = createCluster({ disk, ...program.cluster, seed }, clientLatencyMs);
  const usage = observeNodes(stack.sim);
  return runWithoutViolations(stack, async () => {
    await stack.sleep(startMs);
    const readAtStart = usage.readBytes;
    const app = new Application(stack);
    await program.run(app);
    await app.drain();
    const { jobs } = app;
    assert(jobs.finished > 0, "the program has finished no job");
    const figures = {
      [FIGURE.memory]: usage.peakMemoryBytes / KIB,
      [FIGURE.reads]: (usage.readBytes - readAtStart) / KIB,
      [FIGURE.wait]: jobs.longestWaitMs,
      [FIGURE.refusals]: jobs.unconfirmed,
      [FIGURE.restarts]: app.restarts,
      [FIGURE.lost]: jobs.outstanding,
    };
    return { unit: "run", figures, functions: {} };
  });
}

/**
 * Returns the fixed latencies of a seed, and its phase relative to the nodes' timers. Most programs draw no random
 * numbers, so their seeds would otherwise give equal figures, and a calibration could not tell how much a harmless
 * shift in timing moves them. Random latencies would instead let every unrelated change move the figures.
 */
function timingOf(seed: number): { syncMs: number; clientLatencyMs: number; startMs: number } {
  const variant = seed - 1;
  return { syncMs: 1 + (variant % 3), clientLatencyMs: 1 + (variant % 2), startMs: variant * 230 };
}

/** Returns totals that stay up to date. It must be called before the nodes start. */
function observeNodes(sim: SimCluster): NodeUsage {
  const usage = { peakMemoryBytes: 0, readBytes: 0 };
  const { createEngine } = sim;
  sim.createEngine = (config, ports, events) => {
    const read = ports.disk.read.bind(ports.disk);
    ports.disk.read = (handle, position, length, done) => {
      usage.readBytes += length;
      read(handle, position, length, done);
    };
    const engine = createEngine(config, ports, events);
    const run = engine.run.bind(engine);
    engine.run = (nowMs, wallMs) => {
      run(nowMs, wallMs);
      usage.peakMemoryBytes = Math.max(usage.peakMemoryBytes, engine.memory.retainedBytes);
    };
    return engine;
  };
  return usage;
}
