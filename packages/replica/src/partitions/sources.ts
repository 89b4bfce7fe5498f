/**
 * The partitions of one queue as sources for this node's receives. While receives wait, the node keeps a watch at the
 * leader of each partition that is not known to have messages. A watch is answered whenever messages can be received,
 * including when it arrives, and is renewed after a change of leader, so no wake-up is lost. One watch also
 * carries the number of waiting receives, so that the statistics of the queue count each of them once.
 */
import type { NodeId } from "@kqueuey/base";
import type { Partition, QueueId } from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";
import { findNewerList, newerLocalList, type PartitionList } from "./partition-list.ts";
import { CallSet, isRejected, type PartitionDeps } from "./partitioned-call.ts";
import type { WaitingWorkers } from "./waiting-workers.ts";

/** How long a watch waits at a leader before it must be renewed. */
const WATCH_MS = 10_000;
/** The pause before a partition that has failed is watched again. */
const RETRY_AFTER_MS = 250;
/** The shortest time between two renewals of a watch whose only purpose is to update the number of receives. */
const REPORT_EVERY_MS = 100;
/** A partition that has had no leader for this long is not merely electing one. */
export const DOWN_AFTER_MS = 2_000;

/** One partition, and what this node knows about its messages. */
export class Source {
  partition: Partition;
  /** How many more messages the partition is expected to have for this node. */
  expected = 0;
  retryAtMs = 0;
  /** Orders the sources by when they were last chosen. */
  turn = 0;
  /** The last time at which the partition's group had a known leader. */
  ledAtMs: number;
  /** True if this node leads the partition. */
  isLocal = false;
  /** The leader that has the watch, or 0 if there is no watch. */
  watchedAt: NodeId | 0 = 0;
  /** The number of waiting receives that the watch reports. */
  reported = 0;
  readonly watch: CallSet;

  constructor(partition: Partition, watch: CallSet, nowMs: number) {
    this.partition = partition;
    this.watch = watch;
    this.ledAtMs = nowMs;
  }

  endWatch(): void {
    this.watch.cancelAll();
    this.watchedAt = 0;
    this.reported = 0;
  }
}

/** The callbacks of {@link Sources}. */
export interface SourcesEvents {
  /** A source or the list has changed. */
  changed(): void;
  /** The queue has been deleted. */
  gone(): void;
}

/** The sources of one queue. */
export class Sources {
  /** Oldest generation first. It is empty until the list is known. */
  all: readonly Source[] = [];
  /** Why the list could not be brought up to date the last time. */
  listFailure: EngineReply | undefined;
  readonly #deps: PartitionDeps;
  readonly #queueId: QueueId;
  readonly #events: SourcesEvents;
  readonly #lookup: CallSet;
  #list: PartitionList | undefined;
  #isRefreshing = false;
  #nowMs = 0;
  #nextReportMs = 0;
  #turn = 0;
  #isTurnOfOld = false;

  constructor(deps: PartitionDeps, queueId: QueueId, events: SourcesEvents) {
    this.#deps = deps;
    this.#queueId = queueId;
    this.#events = events;
    this.#lookup = new CallSet(deps);
  }

  /** True while the list is known to be out of date. */
  get isRefreshing(): boolean {
    return this.#isRefreshing;
  }

  /** True if this node is isolated from the leaders of all partitions. */
  get areAllCutOff(): boolean {
    const { all } = this;
    return all.length > 0 && all.every(({ partition }) => this.#deps.isCutOffFrom(partition.group));
  }

  /** The number of nodes that lead the partitions. */
  get leaderCount(): number {
    return new Set(this.all.map(({ partition }) => this.#deps.leaderOf(partition.group))).size;
  }

  get hasWatches(): boolean {
    return this.all.some(({ watchedAt }) => watchedAt !== 0);
  }

  /** True if a message in any partition would be noticed without waiting for a timer. */
  get areAllWatched(): boolean {
    return this.all.every(
      ({ partition, watchedAt }) =>
        watchedAt !== 0 && watchedAt === this.#deps.leaderOf(partition.group),
    );
  }

  /** Follows this node's copy of the list, and the leaders of the partitions. */
  update(nowMs: number): void {
    this.#nowMs = nowMs;
    const list = newerLocalList(this.#deps, this.#queueId, this.#list);
    if (list !== undefined) this.#adopt(list);
    for (const source of this.all) {
      const leader = this.#deps.leaderOf(source.partition.group);
      if (leader !== 0) source.ledAtMs = nowMs;
      source.isLocal = leader === this.#deps.id;
      // A paused leader keeps its connections open, and would hold the watch until it times out.
      if (source.watchedAt !== 0 && source.watchedAt !== leader) source.endWatch();
    }
  }

  hasLeader({ partition }: Source): boolean {
    return this.#deps.leaderOf(partition.group) !== 0;
  }

  isDown({ ledAtMs }: Source): boolean {
    return this.#nowMs - ledAtMs >= DOWN_AFTER_MS;
  }

  /**
   * Chooses among the sources that have a leader and that `isWanted` accepts. The draining generations get every second
   * turn. The partition on the route comes next, because the client has called its leader. Routes are evenly spread
   * and the other sources take turns, so none starves.
   */
  choose(route: number | undefined, isWanted: (source: Source) => boolean): Source | undefined {
    const wanted = this.all.filter((source) => isWanted(source) && this.hasLeader(source));
    if (wanted.length <= 1) return wanted[0];
    const newest = this.all.at(-1)?.partition.generation;
    const old = wanted.filter(({ partition }) => partition.generation !== newest);
    const current = wanted.slice(old.length);
    this.#isTurnOfOld = current.length === 0 || (old.length > 0 && !this.#isTurnOfOld);
    const pool = this.#isTurnOfOld ? old : current;
    // The route leads to one partition of each draining generation, and these take turns too.
    const onRoute = pool.filter(
      ({ partition }) => route !== undefined && route % partition.count === partition.index,
    );
    const candidates = onRoute.length > 0 ? onRoute : pool;
    const chosen = candidates.reduce((one, other) => (other.turn < one.turn ? other : one));
    this.#turn += 1;
    chosen.turn = this.#turn;
    return chosen;
  }

  /**
   * Returns the source on a route if this node leads it and no watch says that it is empty. While a generation drains,
   * it returns nothing, because only `choose` gives that generation its turns.
   */
  localOnRoute(route: number | undefined): Source | undefined {
    const { all } = this;
    if (route === undefined || all[0]?.partition.generation !== all.at(-1)?.partition.generation)
      return undefined;
    const source = all.find(({ partition }) => route % partition.count === partition.index);
    return source?.isLocal === true && source.watchedAt === 0 ? source : undefined;
  }

  /** Starts a watch for each source from which no message is expected, if any receives are `waiting`. */
  watchEmpty(waiting: number, workers: WaitingWorkers): void {
    // A local watch reports the receives if possible, because its renewal needs no frames between nodes.
    const hasLocal = this.all.some(({ isLocal }) => isLocal);
    const mayReport = ({ isLocal }: Source): boolean => isLocal || !hasLocal;
    this.#endOutdatedReport(waiting, mayReport);
    if (waiting === 0) return;
    let unreported = this.all.some(({ reported }) => reported > 0) ? 0 : waiting;
    for (const source of this.all) {
      const { expected, watchedAt, retryAtMs, partition } = source;
      if (expected > 0 || watchedAt !== 0 || this.#nowMs < retryAtMs) continue;
      source.watchedAt = this.#deps.leaderOf(partition.group);
      if (source.watchedAt === 0) continue;
      const { queueId } = partition;
      const polls = mayReport(source) ? unreported : 0;
      const names = polls > 0 ? workers.takeUnreported(this.#nowMs) : undefined;
      const counts = { polls, extraPolls: Math.min(workers.extraPolls, polls), workers: names };
      const request = { kind: "watch", queueId, waitMs: WATCH_MS, ...counts } as const;
      source.reported = polls;
      unreported -= polls;
      source.watch.call(partition.group, request, (reply) => this.#onWatched(source, reply));
    }
  }

  /** Learns from a reply that had no messages. */
  onNothing(source: Source, reply: EngineReply): void {
    source.expected = 0;
    const isMoved = isRejected(reply, "moved");
    if (!isMoved && reply.kind !== "granted") source.retryAtMs = this.#nowMs + RETRY_AFTER_MS;
    const isNewest = source.partition.generation === this.all.at(-1)?.partition.generation;
    const isGone = isRejected(reply, "queue-not-found") || isRejected(reply, "queue-deleted");
    if (this.all.includes(source) && (isGone || (isMoved && isNewest))) this.refresh();
  }

  /** Looks for a newer list, unless that is already in progress. */
  refresh(): void {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    const wanted = { queueId: this.#queueId, known: this.#list };
    findNewerList({ deps: this.#deps, calls: this.#lookup }, wanted, (result) => {
      this.#isRefreshing = false;
      if ("list" in result) this.#adopt(result.list);
      else if (isRejected(result.reply, "queue-not-found")) this.#events.gone();
      else this.listFailure = result.reply;
      this.#events.changed();
    });
  }

  /** Cancels all calls. */
  close(): void {
    this.#lookup.cancelAll();
    for (const source of this.all) source.endWatch();
  }

  /** Ends one watch if the reported number of receives is wrong, so that its successor reports the right one. */
  #endOutdatedReport(waiting: number, mayReport: (source: Source) => boolean): void {
    if (this.#nowMs < this.#nextReportMs) return;
    const source =
      this.all.find(({ reported }) => reported > 0) ??
      this.all.find((each) => each.watchedAt !== 0 && mayReport(each));
    if (source === undefined || source.reported === waiting) return;
    this.#nextReportMs = this.#nowMs + REPORT_EVERY_MS;
    source.endWatch();
  }

  #onWatched(source: Source, reply: EngineReply): void {
    source.endWatch();
    if (reply.kind === "watched") source.expected = reply.receivable;
    else {
      this.onNothing(source, reply);
      // One receive goes there, so that the callers learn of a failure that concerns every partition.
      if (reply.kind === "failed") source.expected = 1;
    }
    this.#events.changed();
  }

  #adopt(list: PartitionList): void {
    const before = new Map(this.all.map((source) => [source.partition.queueId, source]));
    this.#list = list;
    this.listFailure = undefined;
    this.#lookup.cancelAll();
    this.#isRefreshing = false;
    this.all = list.partitions.map((partition) => {
      const source = before.get(partition.queueId);
      before.delete(partition.queueId);
      if (source === undefined) return new Source(partition, new CallSet(this.#deps), this.#nowMs);
      source.partition = partition;
      return source;
    });
    for (const source of before.values()) source.endWatch();
  }
}
