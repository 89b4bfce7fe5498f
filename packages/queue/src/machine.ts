/**
 * The public class of the queue state machine: it applies log entries, offers read-only views, and writes and loads
 * checkpoints.
 *
 * Applying an entry does not fail because of its commands: a command that cannot be executed is rejected, with the same
 * outcome on every replica. Only an entry of an unknown version stops the machine.
 */

import type { ClusterTimeMs, GroupId, LogIndex } from "@kqueuey/base";
import { assert, StateHasher } from "@kqueuey/base";
import { Call } from "./apply/call.ts";
import { completeRestore, endAllLeases, lineageOf } from "./apply/cluster/after-restore.ts";
import { replayOutcome } from "./apply/dedup/replay.ts";
import { applyCommands } from "./apply/entries/apply-commands.ts";
import {
  isHousekeepingPending,
  runHousekeeping,
  sweepPurgedPages,
} from "./apply/entries/housekeeping.ts";
import { queueAllowance } from "./apply/limits/delivery-limits.ts";
import type { EndedHold } from "./format/cluster/freeze-commands.ts";
import type { StoredLayout } from "./format/commands/command.ts";
import { type CommandKind, REQUEST_HASH, requestIdBytes } from "./format/commands/command.ts";
import type { GrantedOutcome, Outcome, OutcomeSink } from "./format/commands/outcome.ts";
import type { MatchVector } from "./format/entries/entry.ts";
import { isKnownVersion, readEntryHeader, readMatchVector } from "./format/entries/entry.ts";
import type { FencingToken, QueueId, Sequence } from "./format/ids.ts";
import { CLUSTER_TIME_END, ENTRY_INDEX_END, FIFO_IN_FLIGHT_MAX } from "./format/limits.ts";
import type { Detail } from "./format/messages/job-record.ts";
import type { QueueAttributes } from "./format/queues/attributes.ts";
import type { CatalogueEntry, Creation } from "./state/catalogue/catalogue.ts";
import { Core, type MachineTuning, STEP } from "./state/core.ts";
import type { ArchivedGeneration } from "./state/dedup/archived-period.ts";
import { KEY_WORDS, type Key, readKey } from "./state/dedup/key-index.ts";
import type { CheckpointPart } from "./state/units/units.ts";
import { findQueueMismatch } from "./views/catalogue/queue-mismatch.ts";
import { RemoteQueuesView } from "./views/catalogue/remote-view.ts";
import {
  findSetting,
  listSettings,
  type SettingPage,
  type SettingView,
} from "./views/catalogue/settings-view.ts";
import { CheckpointLoader, HeaderUnit } from "./views/checkpoints/checkpoint-loader.ts";
import { findViolation } from "./views/invariants/invariants.ts";
import { JobsView } from "./views/job-view.ts";
import { type ExplainView, explain } from "./views/messages/explain-view.ts";
import { type GrantOfRequest, grantedAt, grantOfRequest } from "./views/messages/grant-view.ts";
import { HistoryView } from "./views/messages/history-view.ts";
import { forEachLiveBody, visitLiveBodies } from "./views/messages/live-bodies.ts";
import { type PeekOptions, type PeekView, peek } from "./views/messages/peek-view.ts";
import { type QueueExpiries, viewExpiries } from "./views/queues/expiry-view.ts";
import { MessageGroupsView } from "./views/queues/group-view.ts";
import {
  type Backlog,
  type LoadRange,
  type QueueStats,
  viewBacklog,
  viewLoads,
  viewStats,
} from "./views/queues/load-view.ts";
import { type MemoryView, measureMemory } from "./views/queues/memory.ts";
import { PartitionView } from "./views/queues/partition-view.ts";
import { type QueueView, viewQueue } from "./views/queues/queue-view.ts";
import { SubscriptionsView } from "./views/topics/subscriptions-view.ts";
import { TopicsView } from "./views/topics/topic-view.ts";
import { type MoveTaskView, viewTasks } from "./views/transfers/move-view.ts";
import { TransferView } from "./views/transfers/transfer-view.ts";
import { TransitView } from "./views/transfers/transit-view.ts";

/** The number of purged pages that are freed after each entry. */
const SWEEP_PAGES_PER_ENTRY = 4;

/** The replicated state machine of one Raft group. */
export class QueueMachine {
  /** The queues whose messages are in data groups. Raft group 0 only. */
  readonly remoteQueues: RemoteQueuesView;
  /** The topics and their subscriptions. Raft group 0 only. */
  readonly subscriptions: SubscriptionsView;
  /** The topics of a data group, with their counters and waiting copies. */
  readonly topics: TopicsView;
  /** The outboxes, and the streams to and from other Raft groups. */
  readonly transfers: TransferView;
  /** The messages that have left their queue and wait for their target. */
  readonly transit: TransitView;
  /** The partitions that this group holds. */
  readonly partitions: PartitionView;
  /** The counts, results and schedules of job control. */
  readonly jobs: JobsView;
  /** The records of finished messages. */
  readonly history: HistoryView;
  readonly #core: Core;
  readonly #call: Call = new Call();
  readonly #header: HeaderUnit;
  #loader: CheckpointLoader | undefined = undefined;

  constructor(options: { readonly group: GroupId } & MachineTuning) {
    this.#core = new Core(options.group, options);
    this.#header = new HeaderUnit(this.#core);
    this.remoteQueues = new RemoteQueuesView(this.#core.catalogue);
    this.subscriptions = new SubscriptionsView(this.#core.catalogue);
    this.topics = new TopicsView(this.#core);
    this.transfers = new TransferView(this.#core);
    this.transit = new TransitView(this.#core);
    this.partitions = new PartitionView(this.#core);
    this.jobs = new JobsView(this.#core);
    this.history = new HistoryView(this.#core);
  }

  /**
   * Applies the entry at `index`, which must be above `appliedIndex`, and returns the number of message operations as a
   * measure of the work done. `sink`, if given, receives the outcome of each command in order. The machine keeps no
   * reference to `data`. Use `skip` for entries that are not command batches.
   */
  apply(index: LogIndex, data: Uint8Array, sink: OutcomeSink | undefined): number {
    const core = this.#core;
    const header = readEntryHeader(data);
    assert(
      header !== undefined && isKnownVersion(header.version),
      "cannot apply an entry of an unknown version",
    );
    assert(
      index > core.appliedIndex && index < ENTRY_INDEX_END,
      "entries must be applied in index order",
    );
    core.appliedIndex = index;
    // Timestamps increase within a term, and this check keeps time from going back across terms. A timestamp that is
    // too large to compute deadlines from is ignored. It cannot be rejected, because the entry is committed and must be
    // applied.
    const stamp = header.clusterTimeMs;
    if (stamp > core.now && stamp < CLUSTER_TIME_END) core.now = stamp;
    if (core.restoredFrom !== undefined)
      completeRestore(core, core.restoredFrom, header.wallTimeMs);
    core.wall = header.wallTimeMs;
    core.chain.mix(STEP.entry);
    core.chain.number(index);
    core.chain.number(core.now);
    core.requests.advance(core.now);
    runHousekeeping(core);
    this.#call.enter(index, data, sink !== undefined);
    const operations = applyCommands(core, this.#call, header.commands, sink);
    const vector = readMatchVector(data);
    if (vector !== undefined) core.matchVector = vector;
    if (core.purgedPages.length > 0) sweepPurgedPages(core, SWEEP_PAGES_PER_ENTRY);
    core.pool.packSparse();
    return operations;
  }

  /** Advances `appliedIndex` past an entry that holds no commands for this machine. */
  skip(index: LogIndex): void {
    assert(index > this.#core.appliedIndex, "entries must be applied in index order");
    this.#core.appliedIndex = index;
  }

  get appliedIndex(): LogIndex {
    return this.#core.appliedIndex as LogIndex;
  }

  /** The cluster time of the last entry. */
  get now(): ClusterTimeMs {
    return this.#core.now as ClusterTimeMs;
  }

  /** Returns a lower bound of the next cluster time at which an entry without commands would change the state. */
  nextDue(): ClusterTimeMs | undefined {
    const core = this.#core;
    const deadline = core.wheel.nextDeadline() ?? Number.POSITIVE_INFINITY;
    // Retention is enforced once per second, so a message that is already too old waits for the next second.
    const second = Math.max(core.retentionDue, core.retentionSecond + 1);
    const retention = core.stored > 0 ? second * 1_000 : Number.POSITIVE_INFINITY;
    const move = core.moves.nextStep() ?? Number.POSITIVE_INFINITY;
    const due = Math.min(
      deadline,
      core.delays.dueAt,
      retention,
      move,
      core.jobs.timers.dueAt,
      core.histories.timers.dueAt,
    );
    return Number.isFinite(due) ? (Math.max(due, 0) as ClusterTimeMs) : undefined;
  }

  /** Whether work that is already due was deferred to the next entry. */
  pending(): boolean {
    return isHousekeepingPending(this.#core);
  }

  /** The 32-byte cluster secret, once `initCluster` has been applied. */
  get secret(): Uint8Array | undefined {
    return this.#core.secret;
  }

  /** Identifies the restore that this state descends from, or is "" if there was none. See after-restore.ts. */
  get lineage(): string {
    return lineageOf(this.#core);
  }

  /** The index of the entry that completed a restore, or 0 if this machine has not applied such an entry. */
  get restoreCompletedIndex(): number {
    return this.#core.restoreCompletedIndex;
  }

  /** The last backup hold that ended without anything being logged during it, if this machine applied its end. */
  get endedHold(): EndedHold | undefined {
    return this.#core.endedHold;
  }

  /** The cluster's feature level, initially 1: every node can read the formats of this level. */
  get level(): number {
    return this.#core.rules.level;
  }

  /** In group 0, the placement of all data groups. In a data group, its own. It is immutable. */
  get layout(): StoredLayout | undefined {
    return this.#core.layout;
  }

  /** The members' match indexes from the most recent applied entry that recorded them. */
  get matchVector(): MatchVector | undefined {
    return this.#core.matchVector;
  }

  /** The current minimum time for which the replicated state keeps a request id. */
  get idempotencyWindowMs(): number {
    return this.#core.requests.windowMs;
  }

  /** The number of open sessions. */
  get sessions(): number {
    return this.#core.requests.sessions;
  }

  /** The running hash over all transitions, as 16 hex digits. It is equal on replicas with the same `appliedIndex`. */
  get chainHash(): string {
    return this.#core.chain.text;
  }

  /** Hashes the complete state. This encodes everything, so it is meant for tests. */
  stateHash(): string {
    const core = this.#core;
    const hasher = new StateHasher();
    hasher.bytes(core.units.bytesOf(this.#header));
    for (const unit of core.allUnits()) {
      hasher.number(unit.key);
      hasher.bytes(core.units.bytesOf(unit));
    }
    return hasher.digest();
  }

  /** Returns the catalogue entry for a name, in any state. Raft group 0 only. */
  findQueue(name: string): CatalogueEntry | undefined {
    return this.#core.catalogue.byName(name)?.entry;
  }

  catalogueEntry(queueId: QueueId): CatalogueEntry | undefined {
    return this.#core.catalogue.byId(queueId)?.entry;
  }

  /** Lists the active catalogue entries after `after` that start with `prefix`, sorted by name. Raft group 0 only. */
  list(options: {
    readonly prefix: string;
    readonly after: string;
    readonly limit: number;
  }): readonly CatalogueEntry[] {
    return this.#core.catalogue.list(options);
  }

  /** Lists the catalogue entries whose creation or deletion is incomplete, sorted by queue id. Raft group 0 only. */
  unfinished(limit: number): readonly CatalogueEntry[] {
    return this.#core.catalogue.unfinished(limit);
  }

  describe(queueId: QueueId): QueueView | undefined {
    return viewQueue(this.#core, queueId);
  }

  /** Returns a queue's attributes without building a `QueueView`. It is cheap enough to call for every send. */
  attributes(queueId: QueueId): QueueAttributes | undefined {
    return this.#settingsOf(queueId)?.attributes;
  }

  /** Returns one of a queue's `extra` attributes without building a `QueueView`. */
  extraAttribute(queueId: QueueId, name: string): string | undefined {
    return this.#settingsOf(queueId)?.extra.get(name);
  }

  #settingsOf(queueId: QueueId): Creation | undefined {
    const queue = this.#core.queues.get(queueId);
    if (queue !== undefined && queue.sealedAtMs === undefined) return queue;
    // A partition in group 0 that has drained gets no more changes.
    return this.remoteQueues.get(queueId)?.definition ?? queue;
  }

  /** Whether a queue of this data group is paused. The pause of a queue in group 0 is a cluster setting instead. */
  isPaused(queueId: QueueId): boolean {
    return this.#core.queues.get(queueId)?.synced?.isPaused === true;
  }

  /**
   * Whether the replicated state has the request id of a validated command, so that the command would count as a retry.
   */
  isKnownRequest(command: Uint8Array): boolean {
    const id = requestIdBytes(command);
    return id !== undefined && this.#core.requests.find(id) !== undefined;
  }

  /** Whether a command with this request id hash is known, either in the replicated state or in the request archive. */
  isKnownRequestHash(hash: Uint8Array): boolean {
    return this.#core.requests.findAnywhere(hash) !== undefined;
  }

  /**
   * Returns the original outcome of a validated command whose request id has left the replicated state or is about to.
   * If such a command were proposed, it could be executed a second time, so the leader must call this before it
   * proposes a command. Returns undefined if the id is unknown or the command is safe to repeat.
   */
  archivedOutcome(
    command: Uint8Array,
    of: { readonly kind: Exclude<CommandKind, "receive">; readonly queueId: QueueId | 0 },
  ): Exclude<Outcome, GrantedOutcome> | undefined {
    const id = requestIdBytes(command);
    if (id?.[0] !== REQUEST_HASH) return undefined;
    const record = this.#core.requests.findArchived(id.subarray(1));
    return record === undefined ? undefined : replayOutcome(of, record);
  }

  /**
   * Yields the complete generations (about one minute of requests each) of the request archive, oldest first. They are
   * identical on all replicas.
   */
  archivedGenerations(): Iterable<ArchivedGeneration> {
    return this.#core.requests.archive.generations();
  }

  /**
   * Archives a few request records if they are due at cluster time `now`, and returns true if more are due. Each entry
   * does the same, but an idle cluster has few entries, and a generation must be archived before the state drops it.
   */
  archiveIfDue(now: number): boolean {
    return this.#core.requests.archive.archiveIfDue(now);
  }

  /** Adds an archived generation from disk or from a peer. Returns false if it is malformed. */
  restoreGeneration(generation: ArchivedGeneration): boolean {
    return this.#core.requests.archive.restore(generation);
  }

  /**
   * Returns the fencing tokens that an earlier attempt of a validated receive got, if that attempt is known and leased
   * messages.
   */
  grantOfRequest(command: Uint8Array): GrantOfRequest | undefined {
    return grantOfRequest(this.#core, command);
  }

  /** Returns the cluster time at which a message was leased under `token`, if that is still its current token. */
  grantedAt(queueId: QueueId, sequence: Sequence, token: FencingToken): ClusterTimeMs | undefined {
    return grantedAt(this.#core, queueId, { sequence, token });
  }

  /** Returns the statistics of the queues in `range`, ordered by id. */
  loads(range: LoadRange = { after: 0, max: Number.POSITIVE_INFINITY }): readonly QueueStats[] {
    return viewLoads(this.#core, range);
  }

  /** Returns the message counts and cumulative counters of all queues, in no particular order. */
  stats(): readonly QueueStats[] {
    return viewStats(this.#core);
  }

  /** The number of messages that have expired since this machine was created or loaded, including deleted queues. */
  get expired(): number {
    return this.#core.expired;
  }

  /** The numbers of records that were evicted at a size limit since this machine was created or loaded. */
  get earlyEvictions(): Readonly<
    Record<Detail | "request" | "deduplication" | "result" | "history", number>
  > {
    const { calls, keys } = this.#core.requests.archive.evicted;
    return {
      ...this.#core.jobs.dropped,
      request: calls,
      deduplication: keys,
      result: this.#core.jobs.results.evicted,
      history: this.#core.histories.budget.evicted,
    };
  }

  /** Lists the queues in which messages have expired since this machine was created or loaded, most recent first. */
  expiries(): readonly QueueExpiries[] {
    return viewExpiries(this.#core);
  }

  /** Returns the sequence number that the queue's next message gets, or undefined if the queue does not exist. */
  nextSequence(queueId: QueueId): number | undefined {
    return this.#core.queues.get(queueId)?.nextSequence;
  }

  /** Lists messages without receiving them. Returns undefined if the queue does not exist. */
  peek(queueId: QueueId, options: PeekOptions): PeekView | undefined {
    return peek(this.#core, queueId, options);
  }

  /** The backlogs of message groups. */
  get messageGroups(): MessageGroupsView {
    return new MessageGroupsView(this.#core);
  }

  /** Explains why the message with this 16-byte id is not being delivered. Undefined if the queue does not exist. */
  explain(queueId: QueueId, id: Uint8Array): ExplainView | undefined {
    return explain(this.#core, queueId, id);
  }

  /** Returns the cluster second since which the queue's oldest message that is not delayed has waited. */
  oldestSecond(queueId: QueueId): number | undefined {
    return this.backlog(queueId).waitingSince;
  }

  /** Returns how long the queue's messages have waited, and how many of them have failed. */
  backlog(queueId: QueueId): Backlog {
    return viewBacklog(this.#core, queueId);
  }

  /** Returns the value of a cluster setting, or undefined if it is not set. Raft group 0 only. */
  setting(name: string): string | undefined {
    return findSetting(this.#core, name);
  }

  /** Lists the cluster settings whose names start with `prefix`, sorted by name. Raft group 0 only. */
  settings(prefix: string, page?: SettingPage): readonly SettingView[] {
    return listSettings(this.#core, prefix, page);
  }

  /** A counter that increases whenever any queue or setting is created, updated or deleted. */
  get queueChanges(): number {
    return this.#core.queueChanges;
  }

  /** Returns the ids of this Raft group's queues, ascending. */
  queueIds(): readonly QueueId[] {
    return this.#core.queueOrder;
  }

  /** Returns the number of ready messages, or 0 if the queue does not exist. */
  available(queueId: QueueId): number {
    return this.#core.queues.get(queueId)?.available ?? 0;
  }

  /**
   * Returns the number of ready messages or, for a FIFO queue, of message groups whose first message can be received.
   * Limits lower it, although that of a message group only once a receive has reached it. Returns 0 if the queue does
   * not exist.
   */
  receivable(queueId: QueueId): number {
    const queue = this.#core.queues.get(queueId);
    if (queue === undefined) return 0;
    const allowed = queueAllowance(this.#core, queue);
    if (queue.fifo === undefined)
      return Math.min(allowed, queue.available - (queue.fair?.parkedReady ?? 0));
    return queue.inFlight < FIFO_IN_FLIGHT_MAX ? Math.min(allowed, queue.fifo.groups.inRound) : 0;
  }

  /** Whether a FIFO queue has a record of this receive attempt key, which makes the receive a retry. */
  isKnownAttempt(queueId: QueueId, attempt: Uint8Array): boolean {
    const fifo = this.#core.queues.get(queueId)?.fifo;
    const key: Key = new Uint32Array(KEY_WORDS);
    readKey(attempt, 0, key);
    return fifo?.attempts.find(key, this.#core.now) !== undefined;
  }

  /** Returns a queue's recent move tasks, newest first, or undefined if the queue does not exist. */
  moveTasks(queueId: QueueId): readonly MoveTaskView[] | undefined {
    if (!this.#core.queues.has(queueId)) return undefined;
    return viewTasks(this.#core.moves.of(queueId));
  }

  /** Returns the names of the queues that have a running move task. */
  runningMoveSources(): readonly string[] {
    return this.#core.moves.running.flatMap(
      ({ source }) => this.#core.queues.get(source)?.name ?? [],
    );
  }

  /**
   * Returns the queues that gained available messages or were deleted since the last call, to wake their long polls.
   */
  drainWoken(): QueueId[] {
    const woken = this.#core.woken;
    if (woken.length === 0) return [];
    this.#core.woken = [];
    for (const queue of woken) queue.woken = false;
    return woken.map((queue) => queue.id);
  }

  /** Reports the bodies that became referenced since the last call, and then further references to shared ones. */
  drainAddedBodies(each: (entry: LogIndex, count: number, areShared: boolean) => void): void {
    this.#core.addedBodies.drain((entry, count) => each(entry as LogIndex, count, false));
    this.#core.sharedBodies.drain((entry, count) => each(entry as LogIndex, count, true));
  }

  /** Reports the bodies that became unreferenced since the last call. An entry may be reported more than once. */
  drainReleasedBodies(each: (entry: LogIndex, count: number) => void): void {
    this.#core.releasedBodies.drain((entry, count) => {
      if (!this.#core.histories.pins.withhold(entry, count)) each(entry as LogIndex, count);
    });
  }

  /** Reports all referenced bodies, for use after a restore. An entry may be reported more than once. */
  forEachLiveBody(each: (entry: LogIndex, count: number) => void): void {
    forEachLiveBody(this.#core, each);
  }

  /** Visits each referenced body in the entries `from` to `upTo` (inclusive), in no particular order. */
  visitLiveBodies(
    range: { readonly from: LogIndex; readonly upTo: LogIndex },
    visit: (entry: LogIndex, offset: number, queueId: QueueId, sequence: Sequence) => void,
  ): void {
    visitLiveBodies(this.#core, range, visit);
  }

  /** Frees up to `pages` pages of purged messages, and returns whether more remain. Not replicated. */
  sweep(pages: number): boolean {
    return sweepPurgedPages(this.#core, pages);
  }

  /** Starts a checkpoint of the current state: either the units changed since the last successful one, or all units. */
  beginCheckpoint(mode: "changed" | "full"): void {
    const core = this.#core;
    core.units.begin(mode === "full" ? core.allUnits() : undefined, this.#header);
  }

  /** Returns about `bytesMax` bytes of the checkpoint's next units. Entries may be applied between calls. */
  nextCheckpointUnits(bytesMax: number): CheckpointPart {
    return this.#core.units.next(bytesMax);
  }

  /**
   * Ends the checkpoint. Pass true if the checkpoint is durable; otherwise all of its units are marked as changed
   * again.
   */
  endCheckpoint(ok: boolean): void {
    this.#core.units.end(ok);
  }

  /**
   * Marks the state as restored from a backup. The next entry then advances the fencing token, sequence and queue id
   * counters past all values that were issued before. Every replica must call it before applying anything else.
   */
  markRestored(backupId: string): void {
    this.#core.restoredFrom = backupId;
  }

  /** Returns the name of a queue on which a data group's state disagrees with this one. Raft group 0 only. */
  queueMismatch(data: QueueMachine): string | undefined {
    return findQueueMismatch(this.#core, data.#core);
  }

  /** Forgets which shipments have arrived from other groups, so that the next one is stored whatever its number. */
  forgetDeliveries(): void {
    this.#core.transfers.incoming.clear();
  }

  /** After restoring a backup, replaces the layout with that of the new nodes. Every replica must do the same. */
  replaceLayout(layout: StoredLayout): void {
    this.#core.layout = layout;
  }

  /**
   * After restoring a backup, undoes all leases, so that the interrupted deliveries do not count as receives. Every
   * replica must call it before applying anything else.
   */
  endLeases(): void {
    endAllLeases(this.#core);
  }

  /**
   * Loads one checkpoint unit into a new machine; any order works. Returns an error message if the unit is malformed.
   */
  loadUnit(key: number, bytes: Uint8Array): string | undefined {
    assert(this.#core.appliedIndex === 0, "units can only be loaded into a new machine");
    this.#loader ??= new CheckpointLoader(this.#core);
    return this.#loader.unit(key, bytes);
  }

  /** Completes loading. Returns an error message if the units are inconsistent; the machine must then be discarded. */
  finishLoad(): string | undefined {
    const loader = this.#loader ?? new CheckpointLoader(this.#core);
    this.#loader = undefined;
    return loader.finish();
  }

  /** Measures the memory of the message index by visiting every page. */
  memory(): MemoryView {
    return measureMemory(this.#core);
  }

  /** Recounts the whole state and describes the first violated invariant. Returns undefined if all hold. */
  checkInvariants(): string | undefined {
    return findViolation(this.#core);
  }
}
