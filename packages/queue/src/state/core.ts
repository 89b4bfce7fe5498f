/** The mutable state of a `QueueMachine`, which all of its operations share. */

import type { GroupId } from "@kqueuey/base";
import type { EndedFreeze } from "../format/cluster/freeze-commands.ts";
import type { StoredLayout } from "../format/commands/command.ts";
import type { MatchVector } from "../format/entries/entry.ts";
import type { QueueId } from "../format/ids.ts";
import type { LevelRules } from "../format/level-rules.ts";
import { rulesOf } from "../format/level-rules.ts";
import { DELETED_QUEUES_MAX } from "../format/limits.ts";
import { type QueueAttributes, RETENTION_OFF_MS } from "../format/queues/attributes.ts";
import { Catalogue, type CatalogueRecord } from "./catalogue/catalogue.ts";
import { ChainHash } from "./chain-hash.ts";
import { RequestLedger } from "./dedup/request-ledger.ts";
import { EntryBudget } from "./entry-budget.ts";
import { UnreportedBlocks } from "./fan-in/unreported-blocks.ts";
import type { ParentList } from "./fan-in/waiting-parents.ts";
import { GroupHistories } from "./history/message-history.ts";
import { MoveTaskTable } from "./moves/move-tasks.ts";
import { DeadlineIndex } from "./order/deadline-index.ts";
import { PagePool, type PoolOptions } from "./pages/page-pool.ts";
import type { QueuePage, QueueState } from "./queue.ts";
import { GroupJobs } from "./queue-jobs.ts";
import { RetentionClock } from "./retention-clock.ts";
import { ScheduleRegistry } from "./schedules/schedule-registry.ts";
import { ClockJournal } from "./statistics/clock-journal.ts";
import type { FlowTally } from "./statistics/flow-tally.ts";
import type { LeaseObserver } from "./statistics/lease-observer.ts";
import { DueQueues } from "./timers/due-queues.ts";
import type { BacklogMemory } from "./topics/topic-state.ts";
import { UndeliverableTally } from "./topics/undeliverable-tally.ts";
import { TransferState } from "./transfers/transfer-state.ts";
import { MARK, type Unit, UnitTracker } from "./units/units.ts";

/** Accumulates counts of bodies per log entry. Consecutive additions for the same entry are merged into one pair. */
export class BodyCounts {
  #entries: number[] = [];
  #counts: number[] = [];

  add(entry: number, count: number): void {
    const last = this.#entries.length - 1;
    if (this.#entries[last] === entry) {
      this.#counts[last] = (this.#counts[last] ?? 0) + count;
      return;
    }
    this.#entries.push(entry);
    this.#counts.push(count);
  }

  drain(each: (entry: number, count: number) => void): void {
    const entries = this.#entries;
    const counts = this.#counts;
    this.#entries = [];
    this.#counts = [];
    for (let i = 0; i < entries.length; i++) each(entries[i] ?? 0, counts[i] ?? 0);
  }
}

/**
 * The tags that identify each kind of state transition in the chain hash, the running hash that replicas compare to
 * detect divergence. All replicas must use the same numbers.
 */
export const STEP = {
  entry: 1,
  send: 2,
  grant: 3,
  settle: 4,
  expire: 5,
  appear: 6,
  retire: 7,
  move: 8,
  queue: 9,
  purge: 10,
  replay: 11,
  reject: 12,
  deliver: 13,
  leaveOutbox: 14,
  redrive: 16,
  task: 17,
  layout: 18,
  ship: 28,
  recover: 34,
  job: 37,
  timeToLive: 38,
  publish: 110,
  place: 127,
  grace: 130,
  scan: 133,
  claim: 134,
  close: 135,
} as const;

/** Settings that affect only speed and memory use. Tests vary them to prove that. */
export interface MachineTuning extends PoolOptions {
  /** Whether consecutive messages are processed together, which is the default. See ranges.ts. */
  readonly usesRanges?: boolean;
}

/** The state of the queues of one Raft group. Fields that are marked "not replicated" may differ between replicas. */
export class Core {
  readonly group: GroupId;
  readonly usesRanges: boolean;
  /** The index of the last entry that was applied or skipped. */
  appliedIndex = 0;
  /** Cluster time: the highest timestamp of any applied entry. */
  now = 0;
  /** The wall-clock time of the last entry. It is used for timestamps that users see, and after a restore. */
  wall = 0;
  secret: Uint8Array | undefined = undefined;
  /** The group's feature level and its rules. Every node can read the formats of this level. */
  rules: LevelRules = rulesOf(1);
  /** In group 0, the placement of all data groups. In a data group, its own placement. */
  layout: StoredLayout | undefined = undefined;
  /** The id of the backup that this state was restored from, until the next entry completes the restore. */
  restoredFrom: string | undefined = undefined;
  /** The index of the entry that completed a restore, if this process applied it, or 0. Not replicated. */
  restoreCompletedIndex = 0;
  /** The last backup freeze whose end this process applied. Not replicated. */
  endedFreeze: EndedFreeze | undefined = undefined;
  /** The parents that were waiting at the last `recoverGroup`, if this process applied it. Not replicated. */
  recoveredParents: ParentList | undefined = undefined;
  matchVector: MatchVector | undefined = undefined;
  readonly retentionClock: RetentionClock = new RetentionClock();
  /** The cluster time of the last entry that started a grace, or 0. See lease-grace.ts. */
  graceStartMs = 0;
  /** False if no message has had the marks of a worker since the state was loaded. Not replicated. */
  hasServedWorkers = false;
  /** The last cluster second for which retention was fully enforced. */
  retentionSecond = -1;
  /** The second in which the next message of each queue outlives its retention period. Not replicated. */
  readonly retentionTimers: DueQueues = new DueQueues();
  /** The cluster time at which each FIFO queue may have expired records. Not replicated. */
  readonly fifoTimers: DueQueues = new DueQueues();
  /** The number of messages that have outlived their retention period since the state was loaded. Not replicated. */
  expired = 0;
  /** The number of messages in all queues. */
  stored = 0;
  /**
   * The number for the next checkpoint unit that holds a message page, a chunk of request ids or a chunk of FIFO state.
   */
  nextUnit = 1;
  readonly queues: Map<number, QueueState> = new Map();
  /** The ids of all queues, ascending. */
  queueOrder: QueueId[] = [];
  /** The deleted queues that still have messages in transit, by id. Only the commands of transfers can reach them. */
  readonly remnants: Map<number, QueueState> = new Map();
  /** The ids of recently deleted queues, oldest first. */
  deletedQueues: QueueId[] = [];
  /** In a data group, no queue with a lower id remains to be created. See sync-queue.ts. */
  createdBelow = 0;
  readonly chain: ChainHash = new ChainHash();
  readonly pool: PagePool<QueueState>;
  readonly deadlines: DeadlineIndex = new DeadlineIndex();
  /** The FIFO queues that have unfinished changes of their delay. The order is not replicated. */
  readonly changingDelays: Set<QueueState> = new Set();
  readonly units: UnitTracker = new UnitTracker();
  readonly requests: RequestLedger = new RequestLedger(this.units, () => this.takeUnit());
  readonly catalogue: Catalogue = new Catalogue(this.units, (id) => this.schedules.drop(id));
  readonly moves: MoveTaskTable = new MoveTaskTable(this.units);
  readonly transfers: TransferState = new TransferState();
  readonly unreported: UnreportedBlocks = new UnreportedBlocks(this);
  /** The estimated memory of the copies that wait in all topics. Derived from the pages. */
  readonly backlogMemory: BacklogMemory = { all: 0, full: 0 };
  readonly undeliverable: UndeliverableTally = new UndeliverableTally();
  readonly clockJournal: ClockJournal = new ClockJournal();
  readonly budget: EntryBudget = new EntryBudget();
  readonly jobs: GroupJobs = new GroupJobs();
  readonly schedules: ScheduleRegistry = new ScheduleRegistry(this, this.jobs.ticks);
  /** Pages of purged messages whose memory has not been freed yet. Not replicated. */
  purgedPages: QueuePage[] = [];
  readonly addedBodies: BodyCounts = new BodyCounts();
  /** The references to new bodies beyond the first to each, which the copies of a published message add. */
  readonly sharedBodies: BodyCounts = new BodyCounts();
  readonly releasedBodies: BodyCounts = new BodyCounts();
  readonly histories: GroupHistories = new GroupHistories((entry, count) =>
    this.releasedBodies.add(entry, count),
  );
  woken: QueueState[] = [];
  /** Counts creations, updates and deletions of queues, for cache invalidation. Not replicated. */
  queueChanges = 0;
  /** The queues that commands have named since the memory meter last ran, if it runs at all. Not replicated. */
  unmeasured: Set<QueueId> | undefined = undefined;
  /** The tallies that the leader has attached. Not replicated. */
  readonly flowTallies: Set<FlowTally> = new Set();
  /** The observer that the leader has attached. Not replicated. */
  leaseObserver: LeaseObserver | undefined = undefined;

  constructor(group: GroupId, { usesRanges = true, ...pool }: MachineTuning = {}) {
    this.group = group;
    this.usesRanges = usesRanges;
    this.pool = new PagePool(pool);
  }

  /** Returns the attributes of a catalogue record's queue, or those with which it is to be created. Group 0 only. */
  attributesOf({ remote, queueId, creation }: CatalogueRecord): QueueAttributes | undefined {
    return (remote?.definition ?? this.queues.get(queueId) ?? creation)?.attributes;
  }

  /** Whether a retention period ever ends. */
  isFiniteRetention(retentionMs: number): boolean {
    return retentionMs !== RETENTION_OFF_MS || !this.rules.retentionCanBeOff;
  }

  /** Whether a message has a retention period that ends. */
  isUnderRetention({ queue, firstSequence }: QueuePage, position: number): boolean {
    return this.isFiniteRetention(queue.retentionMsOf(firstSequence + position));
  }

  /** A lower bound of the second in which the next message outlives its retention period. */
  get retentionDue(): number {
    return this.retentionTimers.dueAt;
  }

  takeUnit(): number {
    const unit = this.nextUnit;
    this.nextUnit += 1;
    return unit;
  }

  /** Marks a unit as changed for the next checkpoint. Must be called before the unit is modified. */
  touch(unit: Unit): void {
    if (unit.mark !== MARK.changed) this.units.touch(unit);
  }

  /** Flags the queue so that its long polls are woken, because it has new available messages or was deleted. */
  wake(queue: QueueState): void {
    if (queue.woken) return;
    queue.woken = true;
    this.woken.push(queue);
  }

  /** Returns the queue or the remnant with this id. */
  outboxOwner(id: number): QueueState | undefined {
    return this.queues.get(id) ?? this.remnants.get(id);
  }

  /** Returns how many more messages a queue's maximum length allows. It is negative if the queue has exceeded it. */
  roomIn(queue: QueueState): number {
    const most = queue.attributes.jobs?.maxMessages;
    if (most === undefined) return Number.POSITIVE_INFINITY;
    const departed = this.rules.lengthExcludesTransit
      ? queue.inTransit
      : queue.jobs?.waitingFollowUps;
    return most - queue.stored + (departed ?? 0);
  }

  addQueue(queue: QueueState): void {
    this.queueChanges += 1;
    this.queues.set(queue.id, queue);
    if (queue.fifo !== undefined)
      this.fifoTimers.lower(queue.id, queue.fifo.nextExpiryAt(queue.id, this.now));
    const before = this.queueOrder.findLastIndex((id) => id < queue.id);
    this.queueOrder.splice(before + 1, 0, queue.id);
  }

  removeQueue(queue: QueueState): void {
    this.queueChanges += 1;
    this.queues.delete(queue.id);
    this.moves.remove(queue.id);
    for (const timers of [this.retentionTimers, this.fifoTimers, this.jobs.timers])
      timers.forget(queue.id);
    this.transfers.goneTargets.delete(queue.id);
    this.queueOrder.splice(this.queueOrder.indexOf(queue.id), 1);
  }

  /** Records that a queue was deleted, so that a late duplicate of its creation is rejected. */
  rememberDeleted(id: QueueId): void {
    this.deletedQueues.push(id);
    if (this.deletedQueues.length > DELETED_QUEUES_MAX) this.deletedQueues.shift();
  }

  /** Yields every checkpoint unit except the header. */
  *allUnits(): Iterable<Unit> {
    const remnants = [...this.remnants.keys()].sort((a, b) => a - b);
    for (const id of [...this.queueOrder, ...remnants]) {
      const queue = this.outboxOwner(id);
      if (queue === undefined) continue;
      yield queue;
      yield* queue.pages.all();
      if (queue.fifo !== undefined) yield* queue.fifo.units();
      if (queue.fair !== undefined) yield* queue.fair.units();
      if (queue.jobs !== undefined) yield* queue.jobs.units();
      if (queue.history !== undefined) yield* queue.history.chunks;
    }
    yield* this.catalogue.units();
    yield* this.catalogue.subscriptions.units();
    yield* this.schedules.units();
    yield* this.unreported.units();
    yield* this.moves.all();
    yield* this.requests.allUnits();
  }
}
