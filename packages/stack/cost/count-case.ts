/** Counts the calls, peer frames, log entries, disk writes and engine runs of one case. */
import { must } from "@kqueuey/base";
import type { SimCluster } from "@kqueuey/sim";
import { CallCounter } from "./call-counter.ts";
import type { CostCase } from "./cases.ts";
import { createCluster, runWithoutViolations } from "./cluster.ts";
import { LoadDriver } from "./load.ts";
import { type Amounts, type Measurement, mapValues, sumBy } from "./measurement.ts";

/** Counts the work of a case. `bundleUrl` is the URL of the bundle that this process runs. */
export async function countCase(
  costCase: CostCase,
  seed: number,
  bundleUrl: string,
): Promise<Measurement> {
  const counter = new CallCounter(bundleUrl);
  await counter.start();
  const stack = createCluster({ seed });
  const readEvents = countEvents(stack.sim);
  const driver = new LoadDriver(stack);
  const { script } = costCase;
  return await runWithoutViolations(stack, async (): Promise<Measurement> => {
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
