/**
 * Measures the workload `sqs-edges`. Edges need idle cores, so the main process of a node and each of its edges get an
 * equal CPU quota, which stands for one core.
 * The warm-up runs without the quota, under which it would take much longer.
 */
import { startedEdges } from "../../../test/system/harness/log-events.ts";
import { type CpuQuota, QUOTA_PERIOD_MS } from "../cpu-quota.ts";
import type { Measurements } from "../load-protocol.ts";
import { cpuSeconds } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";

const LOAD = { kind: "sqs", callers: 64 } as const;
/** A node with two edges and its load process use about half of a machine with two cores. */
const QUOTA_CORES = 0.25;
const NODES = [
  { title: "No edges", edges: 0 },
  { title: "One edge", edges: 1 },
  { title: "Two edges", edges: 2 },
] as const;

interface EdgesCase {
  readonly subject: Subject;
  readonly title: string;
  readonly edgePids: readonly number[];
  /** The quota of the main process and of each edge, by process id. */
  readonly quotas: ReadonlyMap<number, CpuQuota>;
}

/** Compares single nodes with no, one and two edges. */
export async function measureSqsEdges(run: Run): Promise<void> {
  const cases: EdgesCase[] = [];
  for (const system of run.systems) {
    for (const { title, edges } of NODES) {
      const singleNode = { ...system, variant: "1 node, fsync" };
      const subject = await run.start(singleNode, { security: "signatures", nodes: 1, edges });
      const edgePids = startedEdges(subject.cluster, 1);
      const quotas = run.createQuotas([...subject.running.pids, ...edgePids], QUOTA_CORES);
      cases.push({ subject, title, edgePids, quotas });
    }
  }
  await warmUp(
    run,
    cases.map(({ subject, title }) => seriesOf(subject, LOAD, title)),
  );
  for (const [pid, quota] of cases.flatMap(({ quotas }) => [...quotas])) quota.add(pid);
  await sampleInTurns(run, cases.map(throttledSeries));
}

function throttledSeries({ subject, title, edgePids, quotas }: EdgesCase): Series {
  const read = (): number[] => [...quotas.values()].map((quota) => quota.throttledPeriods());
  // The CPU time of a process includes that of its children.
  const mainSeconds = (): number => cpuSeconds(subject.running.pids) - cpuSeconds(edgePids);
  const sample = async (ms: number): Promise<Measurements> => {
    const [before, secondsBefore, startedMs] = [read(), mainSeconds(), performance.now()];
    const values = await subject.sample(LOAD, ms);
    const periods = (performance.now() - startedMs) / QUOTA_PERIOD_MS;
    const throttled = read().map((count, index) => count - (before[index] ?? 0));
    if (startedEdges(subject.cluster, 1).length > edgePids.length)
      throw new Error("the node replaced an edge, and the new edge has no CPU quota of its own");
    return {
      ...values,
      throttledPercent: (100 * Math.max(...throttled)) / periods,
      mainMicros: ((mainSeconds() - secondsBefore) * 1e6) / (values["operations"] ?? 1),
    };
  };
  return { system: subject.system, caseTitle: title, sample };
}
