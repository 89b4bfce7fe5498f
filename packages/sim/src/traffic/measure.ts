/**
 * Counts the frames, bytes and disk writes of a simulated cluster with data groups, first while it is idle and then
 * under a load that grows with the number of nodes. See docs/internals/performance.md for the method.
 */
import { assert, must } from "@kqueuey/base";
import { SimCluster } from "../cluster/cluster.ts";
import { groupConfigOf } from "../cluster/node-config.ts";
import { whyUnsettled } from "../cluster/settled-layout.ts";
import type { GroupsPlan } from "../plan.ts";
import { SteadyLoad } from "./steady-load.ts";

/** Frames between nodes, their total size, and write requests to the disks. */
export interface Counts {
  readonly frames: number;
  readonly bytes: number;
  readonly writes: number;
}

/** The measurements for one cluster size. */
export interface Traffic {
  readonly nodes: number;
  /** The virtual time from the start of the nodes until the placement was final. */
  readonly settledMs: number;
  /** Per node and second. */
  readonly idle: Counts;
  /** What the load adds to the idle counts, per message. */
  readonly added: Counts;
  /** All counts under load, per message. */
  readonly total: Counts;
}

const GROUPS: GroupsPlan = {
  zones: 0,
  deadAfterMs: 600_000,
  handOverAfterMs: 500,
};
const REPLICAS = 3;
const MIB = 1024 * 1024;
/** The length of each measurement. It is a multiple of the intervals of heartbeats and status reports. */
const WINDOW_MS = 2_000;
const SETTLE_LIMIT_MS = 120_000;
const POLL_INTERVAL_MS = 100;
/** The cluster has settled once it has written no metadata, and no leader has changed, for this long. */
const STABLE_MS = 1_500;

/** Starts a cluster of `nodes` nodes and measures it. The result depends only on the code and the argument. */
export function measureTraffic(nodes: number): Traffic {
  const cluster = startCluster(nodes);
  const settledMs = settle(cluster);
  const load = new SteadyLoad(cluster);
  settle(cluster);
  const leaders = leadersOf(cluster);
  const idle = countWindow(cluster);
  const messages = load.schedule(WINDOW_MS);
  const loaded = countWindow(cluster);
  assert(load.acknowledged === messages, "every message must be acknowledged within the window");
  assert(leadersOf(cluster) === leaders, "no leader may change during the measurement");
  return {
    nodes,
    settledMs,
    idle: countsOf((name) => idle[name] / nodes / (WINDOW_MS / 1_000)),
    added: countsOf((name) => (loaded[name] - idle[name]) / messages),
    total: countsOf((name) => loaded[name] / messages),
  };
}

/** Counts the requests and log entries of group 0's leader in equally long windows with few and many follow-ups. */
export function measureMetadataWork(): { readonly jobs: number; readonly work: number }[] {
  const cluster = startCluster(REPLICAS);
  settle(cluster);
  const load = new SteadyLoad(cluster);
  load.hasFollowUps = true;
  const leader = must(cluster.leadingReplica(), "a leader");
  const submit = leader.submit.bind(leader);
  let requests = 0;
  leader.submit = (ticket, request) => {
    requests += 1;
    submit(ticket, request);
  };
  const measure = (factor: number) => {
    const before = requests + leader.raft.lastIndex;
    let jobs = 0;
    for (let count = 0; count < factor; count++) jobs += load.schedule(WINDOW_MS);
    load.acknowledged = 0;
    cluster.world.runFor(WINDOW_MS);
    assert(load.acknowledged === jobs, "every job must be completed within the window");
    return { jobs, work: requests + leader.raft.lastIndex - before };
  };
  // The nodes acquire their leases in the first window.
  measure(1);
  return [1, 4].map(measure);
}

/** Returns by what fraction the highest value exceeds the lowest. */
export function spreadOf(values: readonly number[]): number {
  return Math.max(...values) / Math.min(...values) - 1;
}

function startCluster(nodes: number): SimCluster {
  const cluster = new SimCluster({
    seed: 1,
    nodes,
    checkpointEveryBytes: 64 * MIB,
    retainedBytesMax: 64 * MIB,
    cacheBytesMax: 4 * MIB,
    walSegmentBytes: MIB,
    groups: { configOf: (id) => groupConfigOf(id, nodes, GROUPS), observersOf: () => [] },
  });
  cluster.startAll();
  setReplicationFactor(cluster);
  return cluster;
}

/** A cluster that five or more nodes found starts with five replicas, which would cost twice the frames. */
function setReplicationFactor(cluster: SimCluster): void {
  const { world } = cluster;
  assert(
    world.runUntil(() => cluster.layout !== undefined, SETTLE_LIMIT_MS),
    "the cluster must get a layout",
  );
  const { engine } = must(cluster.process(must(cluster.leader(), "a leader")), "a running node");
  engine.schedule(() =>
    engine.configurePlanner({ replicas: REPLICAS }, (failed) =>
      assert(failed === undefined, "the replication factor must be set"),
    ),
  );
}

/** Runs until the cluster has settled, and returns the time of the last change. */
function settle(cluster: SimCluster): number {
  const { world } = cluster;
  const limitMs = world.nowMs + SETTLE_LIMIT_MS;
  let last = { state: "", sinceMs: world.nowMs };
  while (world.nowMs - last.sinceMs < STABLE_MS) {
    world.runFor(POLL_INTERVAL_MS);
    const why = whyUnsettled(cluster);
    assert(world.nowMs < limitMs, `the cluster did not settle: ${why ?? "it keeps changing"}`);
    const state = `${cluster.leadingReplica()?.machine.appliedIndex} ${leadersOf(cluster)}`;
    if (why !== undefined || state !== last.state) last = { state, sinceMs: world.nowMs };
  }
  const { groups, replicas } = must(cluster.layout, "a layout");
  assert(replicas === REPLICAS, "the replication factor must have taken effect");
  const leaders = new Set(groups.map(({ id }) => cluster.leader(id)));
  assert(leaders.size === cluster.ids.length, "every node must lead one data group");
  return last.sinceMs;
}

function leadersOf(cluster: SimCluster): string {
  return cluster.activeGroups.map((group) => cluster.leader(group)).join(" ");
}

function countWindow(cluster: SimCluster): Counts {
  const read = (): Counts => ({
    frames: cluster.network.delivered,
    bytes: cluster.network.deliveredBytes,
    writes: cluster.ids.reduce((sum, id) => sum + cluster.disk(id).writes, 0),
  });
  const before = read();
  cluster.world.runFor(WINDOW_MS);
  const after = read();
  return countsOf((name) => after[name] - before[name]);
}

function countsOf(count: (name: keyof Counts) => number): Counts {
  return { frames: count("frames"), bytes: count("bytes"), writes: count("writes") };
}
