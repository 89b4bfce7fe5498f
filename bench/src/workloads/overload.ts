/** Measures the workload `overload`. Each sample starts a new cluster, which keeps its default timeouts. */
import { watchElections } from "../../../test/system/harness/log-events.ts";
import type { Measurements } from "../load-protocol.ts";
import { Probe } from "../node-monitor.ts";
import { memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { sampleInTurns } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import type { System } from "../systems/system.ts";

const CALLS = 40_000;
const CALLS_TIMEOUT_MS = 120_000;
const DRAIN_TIMEOUT_MS = 30_000;
const CONNECTIONS = 9_000;
const CONNECT_TIMEOUT_MS = 60_000;
/** The overload outlasts the client's default timeout of 30 s by the time in which the goodput is measured. */
const NATIVE_OVERLOAD_MS = 45_000;
/** The overload lasts for several times the longest pause of a connection, so that its start does not dominate. */
const SQS_OVERLOAD_MS = 30_000;
/** The interval and the timeout of the Helm chart's readiness probe. */
const PROBE = { intervalMs: 2_000, timeoutMs: 3_000 };

/** One kind of overload. */
interface Overload {
  readonly name: string;
  readonly title: (run: Run) => string;
  readonly sample: (run: Run, system: System) => Promise<Measurements>;
}

/** The kinds of overload. */
export const OVERLOADS: readonly Overload[] = [
  {
    name: "calls",
    title: (run) => `${run.scaled(CALLS).toLocaleString("en-US")} \`call\`s at once`,
    sample: sampleCalls,
  },
  ...[2, 6].map(
    (factor): Overload => ({
      name: `native-${factor}x`,
      title: () => `Native sends, aiming at ${factor} times the capacity`,
      sample: (run, system) => sampleNativeSends(run, system, factor),
    }),
  ),
  ...[1.5, 5].map(
    (factor): Overload => ({
      name: `sqs-${factor}x`,
      title: () => `SQS sends, aiming at ${factor} times the capacity`,
      sample: (run, system) => sampleSqsSends(run, system, factor),
    }),
  ),
];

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
  const callers = await run.start(system, { hasProbeListener: true });
  const workers = callers.addLoadProcess();
  await workers.apply({ kind: "start-call-workers" }, 0);
  await callers.apply({ kind: "steady-calls" }, run.settings.warmUpSeconds * 1_000);
  const countElections = watchElections(callers.cluster);
  return {
    ...(await withProbes(callers, () =>
      callers.apply({ kind: "call-burst", calls: run.scaled(CALLS) }, CALLS_TIMEOUT_MS),
    )),
    ...(await workers.apply({ kind: "count-lost-leases" }, DRAIN_TIMEOUT_MS)),
    elections: countElections().won,
    ...memoryOf(callers.running.pids),
  };
}

/** The node has a CPU quota, because the senders could not otherwise offer a multiple of its capacity. */
async function sampleNativeSends(run: Run, system: System, factor: number): Promise<Measurements> {
  const { warmUpSeconds, seconds } = run.settings;
  const ms = run.scaled(NATIVE_OVERLOAD_MS);
  const bystander = await run.start(system, { nodes: 1, edges: 0, hasProbeListener: true });
  // The senders keep Node's default heap settings, because their memory is a result.
  const senders = bystander.addLoadProcess([]);
  const quotas = run.createQuotas(senders.running.pids);
  await bystander.apply({ kind: "store-bystander-jobs" }, ms);
  await senders.apply({ kind: "create-overloaded-queues" }, 0);
  await senders.apply({ kind: "native-capacity" }, warmUpSeconds * 1_000);
  for (const [pid, quota] of quotas) quota.add(pid);
  const { capacity = 0 } = await senders.apply({ kind: "native-capacity" }, seconds * 1_000);
  if (capacity === 0) throw new Error("no send was confirmed before the overload");
  const outcomes = await withProbes(senders, async () => {
    const [sends, jobs] = await Promise.all([
      senders.apply({ kind: "excess-native-sends", rate: factor * capacity }, ms),
      bystander.apply({ kind: "run-bystander" }, ms),
    ]);
    return { ...sends, ...jobs };
  });
  for (const quota of quotas.values()) quota.lift();
  await senders.apply({ kind: "check-stored" }, DRAIN_TIMEOUT_MS);
  return { ...relativeToCapacity(outcomes, capacity), ...memoryOf(senders.running.pids) };
}

/** The nodes have a CPU quota, because the load process could not otherwise offer a multiple of their capacity. */
async function sampleSqsSends(run: Run, system: System, factor: number): Promise<Measurements> {
  const { warmUpSeconds, seconds } = run.settings;
  // This case measures how a node refuses sends, so every version must accept all connections.
  const flags = ["--connections-max", String(CONNECTIONS)];
  const subject = await run.start(system, { edges: 0, flags, hasProbeListener: true });
  const quotas = run.createQuotas(subject.running.pids);
  await subject.apply(
    { kind: "connect-senders", connections: run.scaled(CONNECTIONS) },
    CONNECT_TIMEOUT_MS,
  );
  await subject.apply({ kind: "send-capacity" }, warmUpSeconds * 1_000);
  for (const [pid, quota] of quotas) quota.add(pid);
  const { capacity = 0 } = await subject.apply({ kind: "send-capacity" }, seconds * 500);
  if (capacity === 0) throw new Error("no send was confirmed before the overload");
  const countElections = watchElections(subject.cluster);
  const outcomes = await withProbes(subject, () =>
    subject.apply({ kind: "excess-sends", rate: factor * capacity }, run.scaled(SQS_OVERLOAD_MS)),
  );
  const elections = countElections().won;
  for (const quota of quotas.values()) quota.lift();
  return {
    ...relativeToCapacity(outcomes, capacity),
    elections,
    ...memoryOf(subject.running.pids),
    ...(await subject.apply({ kind: "count-stored" }, DRAIN_TIMEOUT_MS)),
  };
}

/** Probes the readiness and the liveness of every node while `measure` runs, and adds the counts to its result. */
async function withProbes(
  { running }: Subject,
  measure: () => Promise<Measurements>,
): Promise<Measurements> {
  const probes = (running.probeUrls ?? []).flatMap((url) =>
    ["readyz", "healthz"].map((path) => new Probe(`${url}/${path}`, PROBE)),
  );
  try {
    return {
      ...(await measure()),
      probes: probes.reduce((sum, { checks }) => sum + checks, 0),
      failedProbes: probes.reduce((sum, { failures }) => sum + failures, 0),
    };
  } finally {
    for (const probe of probes) probe.stop();
  }
}

function relativeToCapacity(outcomes: Measurements, capacity: number): Measurements {
  const { confirmedPerSecond = 0 } = outcomes;
  return { successPercent: (100 * confirmedPerSecond) / capacity, capacity, ...outcomes };
}
