/** Measures the workload `overload`. Each sample starts a new cluster, which keeps its default timeouts. */
import { watchElections } from "../../../test/system/harness/log-events.ts";
import type { Measurements } from "../load-protocol.ts";
import { memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { sampleInTurns } from "../sampling.ts";
import type { System } from "../systems/system.ts";

const CALLS = 40_000;
const CALLS_TIMEOUT_MS = 120_000;
const DRAIN_TIMEOUT_MS = 30_000;
const OVERLOAD_FACTOR = 5;
const CONNECTIONS = 9_000;
const CONNECT_TIMEOUT_MS = 60_000;

/** The kinds of overload. */
export const OVERLOADS = [
  {
    name: "calls",
    title: (run: Run): string => `${run.scaled(CALLS).toLocaleString("en-US")} \`call\`s at once`,
    sample: sampleCalls,
  },
  { name: "sends", title: (): string => "Sends above capacity", sample: sampleSends },
] as const;

/** Measures each selected kind of overload on every system. */
export async function measureOverload(run: Run): Promise<void> {
  const series = run.select(OVERLOADS).flatMap(({ title, sample }) =>
    run.systems.map((system) => ({
      system,
      caseTitle: title(run),
      sample: () => sample(run, system).finally(() => run.stopAll()),
    })),
  );
  await sampleInTurns(run, series);
}

async function sampleCalls(run: Run, system: System): Promise<Measurements> {
  const callers = await run.start(system);
  const workers = callers.addLoadProcess();
  await workers.apply({ kind: "start-call-workers" }, 0);
  await callers.apply({ kind: "steady-calls" }, run.settings.warmUpSeconds * 1_000);
  const countElections = watchElections(callers.cluster);
  return {
    ...(await callers.apply({ kind: "call-burst", calls: run.scaled(CALLS) }, CALLS_TIMEOUT_MS)),
    ...(await workers.apply({ kind: "count-lost-leases" }, DRAIN_TIMEOUT_MS)),
    elections: countElections().won,
    ...memoryOf(callers.running.pids),
  };
}

/** The nodes have a CPU quota, because the load process could not otherwise offer a multiple of their capacity. */
async function sampleSends(run: Run, system: System): Promise<Measurements> {
  const { warmUpSeconds, seconds } = run.settings;
  // This case measures how a node refuses sends, so every version must accept all connections.
  const flags = ["--connections-max", String(CONNECTIONS)];
  const subject = await run.start(system, { edges: 0, flags });
  const quotas = run.createQuotas(subject);
  await subject.apply(
    { kind: "connect-senders", connections: run.scaled(CONNECTIONS) },
    CONNECT_TIMEOUT_MS,
  );
  await subject.apply({ kind: "send-capacity" }, warmUpSeconds * 1_000);
  for (const [pid, quota] of quotas) quota.add(pid);
  const { capacity = 0 } = await subject.apply({ kind: "send-capacity" }, seconds * 500);
  if (capacity === 0) throw new Error("no send was confirmed before the overload");
  const countElections = watchElections(subject.cluster);
  const rate = OVERLOAD_FACTOR * capacity;
  const outcomes = await subject.apply({ kind: "excess-sends", rate }, seconds * 1_000);
  const elections = countElections().won;
  for (const quota of quotas.values()) quota.lift();
  return {
    successPercent: (100 * (outcomes["confirmedPerSecond"] ?? 0)) / capacity,
    capacity,
    elections,
    ...outcomes,
    ...memoryOf(subject.running.pids),
    ...(await subject.apply({ kind: "count-stored" }, DRAIN_TIMEOUT_MS)),
  };
}
