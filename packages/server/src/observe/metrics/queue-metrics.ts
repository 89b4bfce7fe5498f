/**
 * Collects the metrics about queues. Only the leader of a queue's Raft group reports the queue, so a sum over all nodes
 * counts every message once. Each partition has series of its own, because its counters continue on its next leader,
 * whereas their sum on one node would jump with every change of leadership.
 */
import { type MonotonicMs, must } from "@kqueuey/base";
import { partitionName } from "@kqueuey/contract";
import { isManagedQueue, type QueueId, type QueueMachine, type QueueStats } from "@kqueuey/queue";
import type { NodeEngine, Replica } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { forEachInBatches } from "../../broker/batches.ts";
import { tallyReplica } from "../../broker/dead-letters/statistics.ts";
import { nodeHost } from "../../host/node-host.ts";
import { findMessagesInTransit } from "../messages-in-transit.ts";
import type { MetricName } from "./catalogue.ts";
import { type Exposition, escapeLabelValue } from "./exposition.ts";
import { addJobMetrics } from "./job-metrics.ts";
import { addWorkMetrics, mayBeFailingOrStalled } from "./work-metrics.ts";

/** The queues for which a scrape asks. */
export interface QueueSelection {
  readonly queuesMax: number;
  readonly names: ReadonlySet<string>;
}

/** The components from which the queue metrics are read. */
export interface QueueMetricSources {
  readonly engine: NodeEngine;
  monotonicMs(): MonotonicMs;
}

/** A group that this node leads. */
interface LedGroup {
  readonly replica: Pick<Replica, "work">;
  readonly machine: Pick<QueueMachine, "backlog" | "jobs">;
  /** In cluster time. */
  readonly nowMs: number;
}

/** What the catalogue says about the queues that are in data groups or have partitions. */
interface RemoteQueues {
  /** Maps the id of each queue to the id of its dead-letter queue, or to 0. */
  readonly queues: Map<QueueId, number>;
  /** The ids of the managed dead-letter queues among them. */
  readonly managed: Set<QueueId>;
  /** The name of each partition. One that has its queue's own id is omitted, and so continues that queue's series. */
  readonly partitions: Map<QueueId, string>;
  /** The number of draining partitions by queue name. */
  readonly draining: Map<string, number>;
  /** The number of schedules of each queue that has any in group 0, by the id of its oldest partition. */
  readonly schedules: Map<QueueId, number>;
}

/** What the per-queue metrics need besides the queues' statistics. */
interface QueueContext {
  readonly groupOf: ReadonlyMap<QueueId, LedGroup>;
  readonly paused: ReadonlySet<QueueId>;
  /** The ids of the queues that are the dead-letter queue of another queue or of a subscription. */
  readonly deadLetterQueues: ReadonlySet<number>;
  /** The number of dead letters in each queue or partition that has any. */
  readonly heldLetters: ReadonlyMap<QueueStats, number>;
  /** The number of expired messages by queue id. */
  readonly expired: ReadonlyMap<number, number>;
  readonly remote: RemoteQueues;
}

const STATES = ["available", "inFlight", "delayed"] as const;
const LABELS = { available: "available", inFlight: "in_flight", delayed: "delayed" } as const;
/** The number of queues processed per event-loop iteration. */
const QUEUES_PER_BATCH = 250;
/** The number of queues in group 0 that are named. */
const IN_GROUP_0_MAX = 10;
/** The number of queues whose messages in transit are reported even if the scrape asks for fewer queues. */
const IN_TRANSIT_QUEUES_MIN = 10;

/** Adds the metrics of the queues in the groups that this node leads. */
export async function addLedQueueMetrics(
  exposition: Exposition,
  sources: QueueMetricSources,
  selection: QueueSelection,
): Promise<void> {
  const { engine } = sources;
  const catalogue = engine.replica(METADATA_GROUP);
  const led = [...engine.replicas()].filter(({ isLeader }) => isLeader);
  const waiting = led.reduce(
    (sum, each) => sum + each.waitingPolls,
    engine.partitions.waitingPolls,
  );
  if (led.length > 0 || waiting > 0) exposition.add("kqueuey_receives_waiting", waiting);
  if (catalogue === undefined) return;
  addTransitMetrics(exposition, sources, selection);
  if (led.length === 0) return;
  const own = await readLoads(catalogue.machine);
  const remote = await readRemoteQueues(catalogue.machine);
  const deadLetterQueues = new Set([
    ...own.map(({ deadLetterQueue }) => deadLetterQueue),
    ...remote.queues.values(),
    ...catalogue.machine.subscriptions.deadLetterQueues(),
  ]);
  if (led.includes(catalogue)) addCatalogueMetrics(exposition, { own, remote });
  const isCurrent = ({ id }: QueueStats): boolean =>
    remote.queues.has(id) || remote.partitions.has(id);
  const loads: QueueStats[] = [];
  const groupOf = new Map<QueueId, LedGroup>();
  const paused = new Set<QueueId>();
  const stalled = new Map<QueueStats, number>();
  const heldLetters = new Map<QueueStats, number>();
  for (const replica of led) {
    const { machine } = replica;
    const found = replica === catalogue ? own : await readLoads(machine);
    const group = { replica, machine, nowMs: replica.clusterNow(sources.monotonicMs()) };
    await forEachInBatches(nodeHost, found, (load) => {
      // A data group may still hold a deleted queue whose name is in use again, which would give duplicate series.
      if (replica !== catalogue && !isCurrent(load)) return;
      loads.push(load);
      groupOf.set(load.id, group);
      const held = sizeOf(load) === 0 ? 0 : tallyReplica(catalogue.machine, machine, load).held;
      if (held > 0) heldLetters.set(load, held);
      // A waiting parent counts as a delayed message.
      const parents = load.delayed === 0 ? 0 : (machine.jobs.counts(load.id)?.stalledParents ?? 0);
      if (parents > 0) stalled.set(load, parents);
      if (!engine.paused.has(load.id) && !machine.isPaused(load.id)) return;
      paused.add(load.id);
      exposition.add("kqueuey_queue_paused", 1, labelsOf(load, remote));
    });
  }
  addTotals(exposition, loads);
  // One stalled parent must raise its alert even if many other queues are larger.
  for (const load of busiest([...stalled.keys()], selection.queuesMax))
    exposition.add("kqueuey_queue_stalled_parents", stalled.get(load) ?? 0, labelsOf(load, remote));
  await yieldToEventLoop();
  const expiries = led.map(({ machine }) => machine.expiries().filter(({ id }) => groupOf.has(id)));
  const expired = new Map(expiries.flat().map(({ id, count }) => [id, count]));
  await yieldToEventLoop();
  const context = { groupOf, paused, deadLetterQueues, heldLetters, expired, remote };
  const reported = await selectQueues(loads, selection, context);
  // A queue whose messages have expired may be empty, so this counter is not limited to the largest queues.
  const reportedNames = new Set(reported.map(({ name }) => name));
  for (const queue of expiries.flatMap((each) => each.slice(0, selection.queuesMax))) {
    if (!reportedNames.has(queue.name))
      exposition.add("kqueuey_queue_expired_total", queue.count, labelsOf(queue, remote));
  }
  await yieldToEventLoop();
  // A few dead letters must raise their alert even if many other queues are larger.
  for (const load of busiest([...heldLetters.keys()], selection.queuesMax)) {
    if (!reportedNames.has(load.name)) addHeldLetters(exposition, load, context);
  }
  for (let at = 0; at < reported.length; at += QUEUES_PER_BATCH) {
    await yieldToEventLoop();
    addQueueMetrics(exposition, reported.slice(at, at + QUEUES_PER_BATCH), context);
  }
}

function addHeldLetters(
  exposition: Exposition,
  load: QueueStats,
  { heldLetters, remote }: QueueContext,
): void {
  exposition.add("kqueuey_queue_dead_letters", heldLetters.get(load) ?? 0, labelsOf(load, remote));
}

function addTotals(exposition: Exposition, loads: readonly QueueStats[]): void {
  const managed = loads.filter(({ name }) => isManagedQueue(name));
  for (const state of STATES) {
    const sumOf = (some: readonly QueueStats[]): number =>
      some.reduce((total, load) => total + load[state], 0);
    exposition.add("kqueuey_messages", sumOf(loads), { state: LABELS[state] });
    exposition.add("kqueuey_managed_messages", sumOf(managed), { state: LABELS[state] });
  }
}

/** The source of messages in transit may be empty or deleted, so these series do not follow the largest queues. */
function addTransitMetrics(
  exposition: Exposition,
  sources: QueueMetricSources,
  { queuesMax, names }: QueueSelection,
): void {
  const all = findMessagesInTransit(sources.engine, sources.monotonicMs());
  for (const [at, { queue, count, oldestAgeMs }] of all.entries()) {
    if (at >= Math.max(queuesMax, IN_TRANSIT_QUEUES_MIN) && !names.has(queue)) continue;
    exposition.add("kqueuey_queue_in_transit_messages", count, { queue });
    exposition.add("kqueuey_queue_in_transit_oldest_seconds", oldestAgeMs / 1_000, { queue });
  }
}

/** Adds what only the leader of group 0 reports. `own` has the queues that store messages in group 0. */
function addCatalogueMetrics(
  exposition: Exposition,
  { own, remote }: { readonly own: readonly QueueStats[]; readonly remote: RemoteQueues },
): void {
  const unmoved = own.filter(({ id }) => !remote.queues.has(id));
  exposition.add("kqueuey_queues", unmoved.length + remote.queues.size);
  const managed = unmoved.filter(({ name }) => isManagedQueue(name));
  exposition.add("kqueuey_managed_queues", managed.length + remote.managed.size);
  for (const [queue, count] of remote.draining)
    exposition.add("kqueuey_queue_draining_partitions", count, { queue });
  for (const { name } of busiest(unmoved, IN_GROUP_0_MAX))
    exposition.add("kqueuey_queue_in_group_0", 1, { queue: name });
}

function labelsOf(
  { id, name }: Pick<QueueStats, "id" | "name">,
  { partitions }: RemoteQueues,
): Readonly<Record<string, string>> {
  const partition = partitions.get(id);
  return partition === undefined ? { queue: name } : { queue: name, partition };
}

/** Reads the catalogue. `machine` is group 0's. */
async function readRemoteQueues(
  machine: Pick<QueueMachine, "attributes" | "jobs" | "list" | "remoteQueues">,
): Promise<RemoteQueues> {
  const remote: RemoteQueues = {
    queues: new Map(),
    managed: new Set(),
    partitions: new Map(),
    draining: new Map(),
    schedules: new Map(),
  };
  let after = machine.remoteQueues.counts.size === 0 ? undefined : "";
  while (after !== undefined) {
    const entries = machine.list({ prefix: "", after, limit: QUEUES_PER_BATCH });
    for (const { name, group, queueId, partitions } of entries) {
      if (group !== METADATA_GROUP)
        remote.queues.set(queueId, machine.attributes(queueId)?.deadLetter?.queueId ?? 0);
      if (group !== METADATA_GROUP && isManagedQueue(name)) remote.managed.add(queueId);
      const schedules = machine.jobs.registry.count(queueId);
      if (schedules > 0) remote.schedules.set(partitions?.[0]?.queueId ?? queueId, schedules);
      if (partitions === undefined) continue;
      for (const each of partitions)
        if (each.queueId !== queueId) remote.partitions.set(each.queueId, partitionName(each));
      const draining = partitions.filter(({ stage }) => stage !== "open" && stage !== "creating");
      if (draining.length > 0) remote.draining.set(name, draining.length);
    }
    after = entries[QUEUES_PER_BATCH - 1]?.name;
    await yieldToEventLoop();
  }
  return remote;
}

/** Returns the message counts of every queue in a state machine. */
async function readLoads(
  machine: Pick<QueueMachine, "loads" | "queueIds">,
): Promise<readonly QueueStats[]> {
  // Queues are read in batches. A queue that is deleted and recreated between two batches would be reported twice, so
  // queues created during this scrape are skipped.
  const newest = machine.queueIds().at(-1) ?? 0;
  const loads: QueueStats[] = [];
  for (let isMore = true; isMore;) {
    const some = machine.loads({ after: loads.at(-1)?.id ?? 0, max: QUEUES_PER_BATCH });
    loads.push(...some.filter(({ id }) => id <= newest));
    isMore = some.length === QUEUES_PER_BATCH && (some.at(-1)?.id ?? newest) < newest;
    await yieldToEventLoop();
  }
  return loads;
}

/** Yields to the event loop, so that a scrape of 10,000 queues does not delay calls. */
function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

function addQueueMetrics(
  exposition: Exposition,
  loads: readonly QueueStats[],
  context: QueueContext,
): void {
  const { groupOf, paused, deadLetterQueues, heldLetters, expired, remote } = context;
  const queues = loads.map((load) => {
    const { replica, machine, nowMs } = must(groupOf.get(load.id), "a reported queue has a group");
    const partition = remote.partitions.get(load.id);
    const suffix = partition === undefined ? "" : `,partition="${partition}"`;
    const label = `queue="${escapeLabelValue(load.name)}"${suffix}`;
    return {
      load,
      replica,
      label,
      nowSecond: nowMs / 1_000,
      runnable: machine.jobs.runnable(load.id, nowMs),
      jobs: machine.jobs,
      schedules: remote.schedules.get(load.id),
      backlog: machine.backlog(load.id),
    };
  });
  const add = (name: MetricName, read: (queue: (typeof queues)[number]) => number): void =>
    exposition.addLines(
      name,
      queues.map((queue) => `${name}{${queue.label}} ${read(queue)}`),
    );
  const messages: string[] = [];
  const jobs: string[] = [];
  for (const { load, replica, label, runnable } of queues) {
    addWorkMetrics(exposition, replica, load, labelsOf(load, remote));
    const startable = paused.has(load.id) ? 0 : (runnable?.startable ?? 0);
    jobs.push(
      `kqueuey_queue_runnable_jobs{${label},state="startable"} ${startable}`,
      `kqueuey_queue_runnable_jobs{${label},state="running"} ${runnable?.running ?? 0}`,
    );
    for (const state of STATES) {
      messages.push(`kqueuey_queue_messages{${label},state="${LABELS[state]}"} ${load[state]}`);
    }
    if (heldLetters.has(load) || deadLetterQueues.has(load.parent ?? load.id))
      addHeldLetters(exposition, load, context);
  }
  exposition.addLines("kqueuey_queue_messages", messages);
  exposition.addLines("kqueuey_queue_runnable_jobs", jobs);
  add("kqueuey_queue_oldest_seconds", ({ backlog, nowSecond }) =>
    Math.max(0, Math.round(nowSecond - (backlog.waitingSince ?? nowSecond))),
  );
  add("kqueuey_queue_sent_total", ({ load }) => load.taken);
  add("kqueuey_queue_received_total", ({ load }) => load.granted);
  add("kqueuey_queue_removed_total", ({ load }) => load.removed);
  add("kqueuey_queue_expired_total", ({ load }) => expired.get(load.id) ?? 0);
  add("kqueuey_queue_failed_messages", ({ backlog }) => backlog.failed);
  addJobMetrics(exposition, queues);
}

/**
 * Returns the queues that get per-queue series: the largest ones, and those that the scrape names. A queue's partitions
 * on this node are selected together. Up to half of the places go to smaller queues that may need an alert.
 */
async function selectQueues(
  loads: readonly QueueStats[],
  { queuesMax, names }: QueueSelection,
  { groupOf, paused, deadLetterQueues }: QueueContext,
): Promise<readonly QueueStats[]> {
  if (loads.length <= queuesMax) return loads;
  const chosen = new Set(busiest(loads, Math.ceil(queuesMax / 2)));
  const suspects: QueueStats[] = [];
  await forEachInBatches(nodeHost, chosen.size < queuesMax ? loads : [], (load) => {
    if (paused.has(load.id) || deadLetterQueues.has(load.parent ?? load.id)) return;
    const { replica } = must(groupOf.get(load.id), "a listed queue has a group");
    if (mayBeFailingOrStalled(replica, load)) suspects.push(load);
  });
  // Queues that nobody has ever consumed may be numerous, and must not displace one whose workers have a problem.
  for (const candidates of [suspects.filter(({ granted }) => granted > 0), suspects, loads]) {
    const others = candidates.filter((load) => !chosen.has(load));
    for (const load of busiest(others, queuesMax - chosen.size)) chosen.add(load);
  }
  const selected = new Set([...names, ...Array.from(chosen, ({ name }) => name)]);
  return loads.filter(({ name }) => selected.has(name));
}

/** Returns the queues with the most messages. Ties go to the earlier queue. */
function busiest(loads: readonly QueueStats[], queuesMax: number): readonly QueueStats[] {
  if (loads.length <= queuesMax) return loads;
  if (queuesMax === 0) return [];
  // Sorting a typed array of sizes is many times faster than sorting the objects.
  const sizes = new Float64Array(loads.length);
  loads.forEach((load, at) => {
    sizes[at] = sizeOf(load);
  });
  sizes.sort();
  const least = sizes[loads.length - queuesMax] ?? 0;
  let tiesLeft = queuesMax - (loads.length - sizes.findLastIndex((size) => size <= least) - 1);
  return loads.filter((load) => {
    const size = sizeOf(load);
    if (size !== least) return size > least;
    tiesLeft -= 1;
    return tiesLeft >= 0;
  });
}

function sizeOf({ available, inFlight, delayed }: QueueStats): number {
  return available + inFlight + delayed;
}
