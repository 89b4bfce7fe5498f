/**
 * The program that measures one case with one seed, and prints its `Measurement` as JSON. It runs only as a bundle.
 * Each case has a fresh process, so that the caches and pools of one case cannot change the counts of another.
 */
import { assert, must } from "@kqueuey/base";
import { HEALTHY_NETWORK, type SimCluster } from "@kqueuey/sim";
import type { ClusterPlan } from "../src/cluster/cluster-plan.ts";
import { StackCluster } from "../src/cluster/stack-cluster.ts";
import { CallCounter } from "./call-counter.ts";
import { CASES, type CostCase } from "./cases.ts";
import { LoadDriver } from "./load.ts";
import { type Amounts, type Measurement, mapValues, sumBy } from "./measurement.ts";

const MIB = 1_048_576;
const ONE_MS = { from: 1, to: 1 };
const INSTANT = { from: 0, to: 0 };

/** Healthy hardware with fixed latencies. No case writes enough to fill a segment or to cause a checkpoint. */
const CLUSTER: Partial<ClusterPlan> = {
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
};

/** A server derives these limits from the memory of the machine. */
const FIXED_LIMITS = { connectionsMax: 10_000, waitingPollsMax: 10_000 };

const [name = "", seed] = process.argv.slice(2);
const measurement = await measure(must(CASES[name], `the case ${name}`), Number(seed));
process.stdout.write(JSON.stringify(measurement));

async function measure(costCase: CostCase, seed: number): Promise<Measurement> {
  const counter = new CallCounter(import.meta.url);
  await counter.start();
  const options = { config: FIXED_LIMITS, clientLatencyMs: 1, skipsCheckers: true };
  const stack = new StackCluster({ ...CLUSTER, seed }, options);
  const readEvents = countEvents(stack.sim);
  const driver = new LoadDriver(stack);
  const { script } = costCase;
  const measured = await stack.run(async (): Promise<Measurement> => {
    const load = await costCase.start(stack, driver.recordJob);
    await driver.play(load, costCase.warmUp);
    const before = readEvents();
    await counter.reset();
    const jobs = await driver.play(load, script);
    const calls = await counter.take();
    const events = mapValues(readEvents(), (count, event) => count - (before[event] ?? 0));
    const units = jobs > 0 ? jobs : script.durationMs / 1_000;
    const figures = { ...sumBy(calls, () => "calls"), ...callsByPackage(calls), ...events };
    return {
      unit: jobs > 0 ? "job" : "second",
      figures: mapValues(figures, (count) => count / units),
      functions: mapValues(calls, (count) => count / units),
    };
  });
  const violations = stack.result().violations.map(({ what }) => what);
  assert(violations.length === 0, violations.join("\n"));
  return measured;
}

/** Returns a function that reads the totals of all nodes. It must be called before the nodes start. */
function countEvents(sim: SimCluster): () => Amounts {
  let engineRuns = 0;
  const { createEngine } = sim;
  sim.createEngine = (...args) => {
    const engine = createEngine(...args);
    const run = engine.run.bind(engine);
    engine.run = (nowMs, wallMs) => {
      engineRuns += 1;
      run(nowMs, wallMs);
    };
    return engine;
  };
  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);
  return () => ({
    "peer frames": sim.network.delivered,
    "log entries": sum(
      sim.activeGroups.map((group) => must(sim.leadingReplica(group), "a leader").raft.lastIndex),
    ),
    "disk writes": sum(sim.ids.map((id) => sim.disk(id).writes)),
    "engine runs": engineRuns,
  });
}

function callsByPackage(calls: Amounts): Amounts {
  const sums = sumBy(calls, (key) => `calls in ${key.slice(0, key.indexOf("/"))}`);
  return Object.fromEntries(Object.entries(sums).sort(([a], [b]) => (a < b ? -1 : 1)));
}
