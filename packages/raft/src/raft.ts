/** The `Raft` class, the package's entry point. It holds one node's state and passes each event to its handler. */
import {
  assert,
  type LogIndex,
  logIndex,
  type MonotonicMs,
  type NodeId,
  type Random,
  type Term,
  term,
} from "@kqueuey/base";
import type { RaftConfig } from "./config.ts";
import { handleMessage } from "./dispatch.ts";
import { countOwnVote, repeatRejectedPreVotes, startPreVote } from "./election.ts";
import { failoverDelayMs } from "./failover-rank.ts";
import { acknowledgeDurable } from "./follower.ts";
import {
  beginReads,
  changeMembership,
  handlePeerDisconnected,
  maybeCommit,
  propose,
  readIndex,
  readsAreDue,
  tickLeader,
  transferLeadership,
  transferToBestSuccessor,
} from "./leader.ts";
import type { RaftMessage } from "./message.ts";
import { handlePartialFrame } from "./partial-frames.ts";
import type { EntriesRequest, Ready, SoftState } from "./ready.ts";
import { mayApply, mustWrite, takeCommitted, takeWrite, trimLog } from "./ready-builder.ts";
import { type Refounding, refound } from "./refound.ts";
import { handleEntriesRead, handleSnapshotSent, sendAppends } from "./replication.ts";
import type {
  MembershipChange,
  MembershipChangeResult,
  ProposeResult,
  RaftStatus,
  ReadIndexResult,
  StepDownReason,
  TransferResult,
} from "./results.ts";
import { beginInstall, finishInstall } from "./snapshot-install.ts";
import { extendTimeoutsAfterStall } from "./stall.ts";
import {
  createCore,
  type LeaderState,
  provenRecords,
  type RaftCore,
  recordLeaderContact,
} from "./state.ts";
import { statusOf } from "./status.ts";
import type { Entry, MembershipAt, RaftInitial, RecordedMatch, SnapshotMeta } from "./types.ts";

/** A match record stores the boot number in 48 bits. A node with a higher boot number gets no record. */
export const RECORDED_BOOT_MAX: number = 2 ** 48 - 1;

/** One node's consensus state machine for one group. See index.ts for the driver's contract. */
export class Raft {
  readonly #core: RaftCore;
  #softState: SoftState;
  /** When the last heartbeat or append arrived. */
  #leaderMessageMs = Number.NEGATIVE_INFINITY;

  constructor(config: RaftConfig, initial: RaftInitial, random: Random) {
    this.#core = createCore(config, initial, random);
    this.#softState = this.#currentSoftState();
  }

  /** Advances the clock and fires due timers. Call it no later than `nextTimerMs`. */
  tick(nowMs: MonotonicMs): void {
    const core = this.#core;
    this.#advanceClock(nowMs);
    if (core.role.kind === "leader") tickLeader(core, core.role.lead);
    else if (core.nowMs >= core.electionDueMs && core.installing === undefined) startPreVote(core);
    else repeatRejectedPreVotes(core);
  }

  /** Advances the clock without firing timers, so that the duration of a write is measured correctly. */
  setTime(nowMs: MonotonicMs): void {
    this.#advanceClock(nowMs);
  }

  /** Reports that this process did not run during the last `stallMs`. Call it before any other event at `nowMs`. */
  stalled(nowMs: MonotonicMs, stallMs: number): void {
    this.#advanceClock(nowMs);
    extendTimeoutsAfterStall(this.#core, nowMs - stallMs);
  }

  /** The earliest time at which `tick` sends a heartbeat or starts an election. */
  get timerDueMs(): number {
    const { role, electionDueMs } = this.#core;
    return role.kind === "leader" ? role.lead.heartbeatDueMs : electionDueMs;
  }

  /**
   * The latest time for the next `tick`. A heartbeat may be up to one interval late, if five still fit into the
   * election timeout. An idle node then sends it when another group's heartbeat wakes the node anyway. A leadership
   * transfer needs every tick.
   */
  get nextTimerMs(): number {
    const { role, electionDueMs, config } = this.#core;
    if (role.kind !== "leader") return electionDueMs;
    if (role.lead.transfer !== undefined) return this.#core.nowMs;
    const slackMs = config.electionTimeoutMinMs / 5 - config.heartbeatMs;
    return role.lead.heartbeatDueMs + Math.max(0, Math.min(slackMs, config.heartbeatMs));
  }

  /** Like `nextTimerMs`, on a node without any work. Three heartbeats still fit into the election timeout. */
  get quiescentTimerMs(): number {
    const { role, electionDueMs, config } = this.#core;
    if (role.kind !== "leader") return electionDueMs;
    const slackMs = config.electionTimeoutMinMs / 3 - config.heartbeatMs;
    return role.lead.heartbeatDueMs + Math.max(0, slackMs);
  }

  /** Makes the next heartbeat due now if it could not wait until `untilMs`, so that it leaves with those of other groups. */
  expediteHeartbeat(untilMs: number): void {
    const lead = this.#leaderState();
    if (lead !== undefined && lead.transfer === undefined && this.nextTimerMs < untilMs)
      lead.heartbeatDueMs = this.#core.nowMs;
  }

  /** Makes the next pre-vote due soon. A quarter of the timeout's random part remains, to avoid split votes. */
  shortenElectionTimer(): void {
    const core = this.#core;
    const isAlone = core.memberships.latest.membership.members.length === 1;
    const randomMs = isAlone ? 0 : core.electionTimeoutMs - core.config.electionTimeoutMinMs;
    core.electionDueMs = Math.min(core.electionDueMs, core.nowMs + randomMs / 4);
  }

  /** Processes a message from a peer. It never throws, whatever the message contains. */
  step(nowMs: MonotonicMs, message: RaftMessage): void {
    this.#advanceClock(nowMs);
    if (message.kind === "heartbeat" || message.kind === "append-request")
      this.#leaderMessageMs = nowMs;
    handleMessage(this.#core, message);
  }

  /** Reports that a large frame of any group is arriving from `id`, whose messages may be waiting behind it. */
  partialFrame(nowMs: MonotonicMs, id: NodeId): void {
    this.#advanceClock(nowMs);
    handlePartialFrame(this.#core, id, this.#leaderMessageMs);
  }

  /** Reports that other traffic of this group, such as a snapshot chunk, arrived from `id`, which is thus alive. */
  heardFrom(nowMs: MonotonicMs, id: NodeId): void {
    this.#advanceClock(nowMs);
    if (this.#core.leader === id && this.#core.role.kind === "follower")
      recordLeaderContact(this.#core);
  }

  /**
   * Reports that the connection to or from `id` was refused or closed. If `id` was the leader, this node starts a
   * pre-vote early. The first voter in the failover order starts immediately, and the others are staggered to avoid a
   * split vote.
   */
  peerDisconnected(nowMs: MonotonicMs, id: NodeId): void {
    const core = this.#core;
    this.#advanceClock(nowMs);
    if (core.role.kind === "leader") {
      handlePeerDisconnected(core.role.lead, id);
      return;
    }
    if (core.role.kind !== "follower" || core.leader !== id) return;
    const delayMs = failoverDelayMs(core, id);
    if (delayMs === undefined) return;
    core.leader = 0;
    core.disconnectedLeader = id;
    // This node cannot campaign while it installs a snapshot. It has cleared the leader, so it can still vote.
    if (core.installing !== undefined) return;
    core.electionDueMs = Math.min(core.electionDueMs, core.nowMs + delayMs);
    if (delayMs === 0) startPreVote(core);
  }

  /** Sets the order in which voters campaign when the leader disconnects. Unlisted voters follow, by id. */
  setFailoverOrder(nodes: readonly NodeId[]): void {
    this.#core.failoverOrder = nodes;
  }

  /** Leader only: appends one `commands` entry for each item of `batch`, which must not be empty. */
  propose(batch: readonly Uint8Array[]): ProposeResult {
    assert(batch.length > 0, "a proposal must contain at least one entry");
    const lead = this.#leaderState();
    return lead === undefined ? NOT_LEADER : propose(this.#core, lead, batch);
  }

  /** Leader only: requests a linearizable read. `context` is returned in a later `ReadState`. */
  readIndex(context: number): ReadIndexResult {
    const lead = this.#leaderState();
    return lead === undefined ? NOT_LEADER : readIndex(lead, context);
  }

  /**
   * Leader only: transfers leadership to voter `to` once that voter has the whole log. The transfer is aborted after an
   * election timeout.
   */
  transferLeadership(to: NodeId): TransferResult {
    const lead = this.#leaderState();
    return lead === undefined ? NOT_LEADER : transferLeadership(this.#core, lead, to);
  }

  /**
   * Leader only: changes the membership. Changing several voters enters and then leaves joint consensus. A caller that
   * will try again sets `canWait`, which also rejects a change that depends on a node that has just gone silent.
   */
  changeMembership(
    change: MembershipChange,
    { canWait = false }: { readonly canWait?: boolean } = {},
  ): MembershipChangeResult {
    const lead = this.#leaderState();
    if (lead === undefined) return { ok: false, reason: "not-leader", detail: "not the leader" };
    return changeMembership(this.#core, lead, change, canWait);
  }

  /**
   * Leader only: transfers leadership to the most up-to-date active voter. For `slow-disk` and `loop-delay`, the leader
   * steps down after an election timeout even if the transfer fails. For `shutdown`, it keeps serving until the process
   * exits. A leader does this automatically when its own write takes longer than an election timeout.
   */
  stepDownFor(reason: StepDownReason): TransferResult {
    const lead = this.#leaderState();
    return lead === undefined ? NOT_LEADER : transferToBestSuccessor(this.#core, lead, reason);
  }

  /** Makes this node the only voter after a permanent loss of quorum. If it returns false, call it again later. */
  refound(nowMs: MonotonicMs, refounding: Refounding): boolean {
    this.#advanceClock(nowMs);
    return refound(this.#core, refounding);
  }

  /** Reports that the write of `Ready.writeId` is durable. Writes complete in order, so all earlier ones are too. */
  persisted(writeId: number): void {
    const core = this.#core;
    core.unstable.persisted(writeId, core.nowMs);
    core.outbox.release(writeId);
    countOwnVote(core);
    if (core.role.kind === "leader") maybeCommit(core, core.role.lead);
    else acknowledgeDurable(core);
    trimLog(core);
  }

  /** Reports that the state machine has applied all entries up to `index`. */
  applied(index: LogIndex): void {
    const core = this.#core;
    assert(
      index <= core.applying,
      "the applied index exceeds the committed entries that were returned",
    );
    core.applied = Math.max(core.applied, index);
    trimLog(core);
  }

  /**
   * Responds to `Ready.readEntries`. `result` holds one or more contiguous entries from `request.from` up to at most
   * `request.upTo`, or is `compacted` if the log no longer contains `request.from`.
   */
  entriesRead(request: EntriesRequest, result: readonly Entry[] | "compacted"): void {
    const lead = this.#leaderState();
    if (lead === undefined || request.term !== this.#core.term) return;
    handleEntriesRead(this.#core, { lead, request }, result);
  }

  /** Responds to `Ready.sendSnapshots` with the index of the snapshot that `to` installed, or undefined on failure. */
  snapshotSent(to: NodeId, index: LogIndex | undefined): void {
    const lead = this.#leaderState();
    const progress = lead?.tracker.get(to);
    if (lead !== undefined && progress !== undefined) handleSnapshotSent(lead, progress, index);
  }

  /**
   * Offers a fully received snapshot. Returns true if it is ahead of this node; appending, applying and campaigning
   * then pause until `snapshotInstalled` or `snapshotAborted`. If it returns false, discard the snapshot.
   */
  beginSnapshotInstall(meta: SnapshotMeta): boolean {
    return beginInstall(this.#core, meta);
  }

  /**
   * Reports that the offered snapshot is durable and loaded, and that the stored log is empty and starts after it. All
   * work from earlier `Ready`s is void, except that pending writes still complete in order.
   */
  snapshotInstalled(): void {
    finishInstall(this.#core);
  }

  /** Reports that the offered snapshot could not be installed and that nothing was changed. */
  snapshotAborted(): void {
    this.#core.installing = undefined;
  }

  /** Reports that storage dropped the log up to and including `upTo`, which must be applied. */
  compact(upTo: LogIndex): void {
    const core = this.#core;
    assert(upTo <= core.applied, "only applied entries may be compacted");
    if (upTo <= core.log.baseIndex) return;
    core.log.compact(upTo);
    core.memberships.compact(upTo);
  }

  /**
   * Returns the match vector (the index that each member has acknowledged) for the driver to write into the log, or an
   * empty list if this node is not the leader. The vector has a record for the leader and for each admitted member that
   * has ever acknowledged an entry. A member that has not responded to this leader keeps its previous record, because a
   * restarting node reads only the newest vector.
   */
  matchVector(): readonly RecordedMatch[] {
    const core = this.#core;
    const lead = this.#leaderState();
    if (lead === undefined) return [];
    const { incarnation, boot } = core.identity;
    const match = logIndex(core.unstable.durableTo);
    const vector: RecordedMatch[] = [{ node: core.config.id, incarnation, boot, match }];
    for (const peer of lead.tracker.peers) {
      if (peer.match === 0) {
        const known = core.records.of(peer);
        if (known !== undefined) vector.push(known);
        continue;
      }
      vector.push({
        node: peer.id,
        incarnation: peer.incarnation,
        boot: peer.boot,
        match: logIndex(peer.match),
      });
    }
    return vector.filter((record) => record.boot <= RECORDED_BOOT_MAX);
  }

  /**
   * Records the match vector of a durable entry, capped at the index that is known to be committed. The entry itself
   * need not be committed: a node on a stale disk may request or cast a vote before the entry is applied. Call this
   * method again when the entry is applied, because the cap may be higher by then.
   */
  recordMatchVector(entry: Pick<Entry, "index" | "term">, vector: readonly RecordedMatch[]): void {
    this.#core.records.merge(provenRecords(vector, entry, this.#core));
  }

  /** Returns the accumulated match records, ordered by node id. Checkpoints store them for the next start. */
  recordedMatches(): readonly RecordedMatch[] {
    return this.#core.records.all();
  }

  /** The current membership, committed or not. The object's identity changes only when the membership does. */
  get membership(): MembershipAt {
    return this.#core.memberships.latest;
  }

  /** Returns the membership in effect at `index`, which must be at or after the log's base. Checkpoints use it. */
  membershipAt(index: LogIndex): MembershipAt {
    return this.#core.memberships.at(index);
  }

  /** Returns true if `ready()` has work for the driver. */
  hasReady(): boolean {
    const core = this.#core;
    const lead = this.#leaderState();
    return (
      !core.outbox.isEmpty ||
      mustWrite(core) ||
      mayApply(core) ||
      this.#softStateChanged() ||
      (lead !== undefined && (lead.appendsDue || readsAreDue(core, lead)))
    );
  }

  /** Returns all pending work. Each item is returned only once. */
  ready(): Ready {
    const core = this.#core;
    const lead = this.#leaderState();
    if (lead !== undefined) {
      beginReads(core, lead);
      if (lead.appendsDue) sendAppends(core, lead);
    }
    const { outbox } = core;
    const softState = this.#takeSoftState();
    const write = takeWrite(core);
    const committed = takeCommitted(core);
    const { messages, readStates, readEntries, sendSnapshots } = outbox;
    if (!outbox.isEmpty) outbox.clear();
    // The fields are copied one by one because an object spread would cost more than the rest of this method.
    const { writeId, hardState, entries } = write;
    return {
      writeId,
      hardState,
      entries,
      messages,
      committed,
      readStates,
      readEntries,
      sendSnapshots,
      softState,
    };
  }

  /** The index of the last entry, durable or not. */
  get lastIndex(): LogIndex {
    return logIndex(this.#core.log.lastIndex);
  }

  /** The term of the last entry. */
  get lastTerm(): Term {
    return term(this.#core.log.lastTerm);
  }

  /** The first index in the cache of entries. Raft asks storage for earlier entries if it needs them again. */
  get firstCachedIndex(): number {
    return this.#core.log.tailFirst;
  }

  /** The current term, durable or not. */
  get term(): Term {
    return this.#core.term;
  }

  /** Returns a status report for operators, metrics and tests. It allocates, so hot paths use the getters. */
  status(): RaftStatus {
    return statusOf(this.#core);
  }

  #leaderState(): LeaderState | undefined {
    const { role } = this.#core;
    return role.kind === "leader" ? role.lead : undefined;
  }

  #advanceClock(nowMs: MonotonicMs): void {
    this.#core.nowMs = Math.max(this.#core.nowMs, nowMs) as MonotonicMs;
  }

  #currentSoftState(): SoftState {
    const { role, leader, term } = this.#core;
    return { role: role.kind, leader, term };
  }

  #softStateChanged(): boolean {
    const { role, leader, term } = this.#core;
    const before = this.#softState;
    return role.kind !== before.role || leader !== before.leader || term !== before.term;
  }

  #takeSoftState(): SoftState | undefined {
    if (!this.#softStateChanged()) return undefined;
    this.#softState = this.#currentSoftState();
    return this.#softState;
  }
}

const NOT_LEADER = { ok: false, reason: "not-leader" } as const;
