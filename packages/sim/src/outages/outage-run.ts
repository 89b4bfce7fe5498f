/**
 * Takes a cluster through long outages, and checks after each of them which messages it delivers.
 *
 * Simulating months of timers would take too long, so an outage advances the clocks of all nodes in one step, while
 * the simulator's own time is paused. The other checkers measure in the simulator's time, which is why the outages
 * have a cluster of their own. Its clocks do not drift, because months of drift would hide errors of hours.
 */
import { assert, must, type NodeId } from "@kqueuey/base";
import { LEVEL_MAX } from "@kqueuey/queue";
import type { Violation } from "../checkers/checker.ts";
import { TRUE_CLOCK } from "../cluster/clocks.ts";
import { SimCluster } from "../cluster/cluster.ts";
import { groupConfigOf } from "../cluster/node-config.ts";
import { whyUnsettled } from "../cluster/settled-layout.ts";
import type { Plan } from "../plan.ts";
import { stream } from "../random-streams.ts";
import type { LongOutage, OutagePlan } from "./outage-plan.ts";
import { ProbeQueue } from "./probe-queue.ts";
import { checkProbes, probesFor } from "./probes.ts";

/** The violations and the trace of a series of outages. */
export interface OutageResult {
  readonly violations: readonly Violation[];
  readonly trace: readonly string[];
}

const GROUPS = { zones: 0, deadAfterMs: 600_000, handOverAfterMs: 30_000 };
const SETTLE_LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 100;
/** A replica has stored its clock anchor, and a leader has noticed the loss of its quorum, within this time. */
const NOTICE_MS = 1_500;

/** Runs the outages on a new cluster that has the network, the disks and the clock offsets of `plan`. */
export function runLongOutages(plan: Plan, { nodes, outages }: OutagePlan): OutageResult {
  const clocks = Array.from({ length: nodes }, (_, at) => ({
    ...(plan.clocks[at] ?? TRUE_CLOCK),
    driftPpm: 0,
  }));
  const cluster = new SimCluster({
    seed: stream(plan.seed, "outage cluster").nextU32(),
    nodes,
    clocks,
    network: plan.network,
    diskFaults: plan.disk,
    checkpointEveryBytes: plan.sizes.checkpointEveryBytes,
    sleeps: plan.sleeps,
    groups: { configOf: (id) => groupConfigOf(id, nodes, GROUPS), observersOf: () => [] },
  });
  cluster.startAll();
  settle(cluster);
  const violations = outages.flatMap((outage, at) => {
    const queue = new ProbeQueue(cluster, `probes-${at}`);
    const probes = probesFor(outage.durationMs, cluster.random.chance(1, 4));
    queue.send(probes);
    cluster.world.runFor(NOTICE_MS);
    const stopped = stopNodes(cluster, outage);
    cluster.log(undefined, `long outage ${JSON.stringify(outage)}`);
    for (const clock of clocks) clock.originMs += outage.durationMs;
    for (const id of cluster.ids) cluster.jumpClock(id, outage.durationMs);
    cluster.jumpClock(cluster.random.pick(cluster.ids), outage.clockErrorMs);
    const startLast = startNodes(cluster, stopped, outage);
    const received = queue.drain();
    startLast();
    settle(cluster);
    return checkProbes(probes, received, outage.durationMs);
  });
  for (const { node, reason } of cluster.fatalExits) {
    const what = `node ${node}: ${reason}`;
    violations.push({ checker: "run", promise: "no node exits with a fatal error", what });
  }
  return { violations, trace: cluster.trace };
}

/** Waits until every data group serves at the highest feature level and all its replicas have caught up. */
function settle(cluster: SimCluster): void {
  const isSettled = (): boolean =>
    cluster.activeGroups.length > cluster.ids.length &&
    whyUnsettled(cluster) === undefined &&
    cluster.activeGroups.every((group) => {
      const leader = cluster.leadingReplica(group);
      return leader?.isServing === true && leader.machine.level === LEVEL_MAX;
    });
  for (let waitedMs = 0; !isSettled(); waitedMs += POLL_INTERVAL_MS) {
    assert(waitedMs < SETTLE_LIMIT_MS, `the cluster must settle: ${whyUnsettled(cluster)}`);
    cluster.world.runFor(POLL_INTERVAL_MS);
  }
}

/** Begins the outage, and returns the stopped nodes in random order. */
function stopNodes(cluster: SimCluster, { kind }: LongOutage): NodeId[] {
  const stopped = cluster.random.shuffle(cluster.ids).slice(kind === "quorum" ? 1 : 0);
  for (const id of stopped) {
    if (kind === "suspend") cluster.pause(id);
    else cluster.crash(id, "power");
  }
  cluster.world.runFor(NOTICE_MS);
  return stopped;
}

/** Ends the outage. The returned function starts the last node if that has not happened yet. */
function startNodes(cluster: SimCluster, stopped: NodeId[], { lastNode }: LongOutage): () => void {
  const start = (id: NodeId): void => (cluster.isUp(id) ? cluster.resume(id) : cluster.start(id));
  let isLastStarted = false;
  const startLast = (): void => {
    if (!isLastStarted) start(must(stopped[0], "a stopped node"));
    isLastStarted = true;
  };
  for (const id of stopped.slice(1)) start(id);
  if (lastNode === 0) startLast();
  else if (lastNode !== "absent") cluster.world.schedule(lastNode, startLast);
  return startLast;
}
