/**
 * One Raft group's engine on one node: raft decides, the queue machine knows, the store keeps. All of
 * it synchronous: events come in by method calls, `run` works them off, effects go out through
 * `ReplicaOutside` and the store, and completions come back as events (`later`).
 *
 * Life of a command on the leader: `submit` copies it into the open entry; `run` closes the entry and
 * proposes it; raft's Ready has it written here and sent there in parallel; a majority has it on disk,
 * so it is committed; it is applied, and its outcome answers the one who asked. A receive takes the same
 * way once messages are there for it, and its answer waits for the bodies to be read.
 */
import type {
  ClusterTimeMs,
  GroupId,
  LogIndex,
  MonotonicMs,
  NodeId,
  Term,
  WallTimeMs,
} from "@kqueuey/base";
import { assert, logIndex } from "@kqueuey/base";
import { type GrantedOutcome, type QueueMachine, readMatchVector } from "@kqueuey/queue";
import type { Entry, Raft, RaftMessage, Ready, RecordedMatch, SoftState } from "@kqueuey/raft";
import type {
  BodyRef,
  CheckpointMeta,
  GroupStore,
  SnapshotSender,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import { AgeExchange } from "./age-exchange.ts";
import { AnchorKeeper } from "./anchor-keeper.ts";
import { Applying } from "./applying.ts";
import { ClusterClock } from "./cluster-clock.ts";
import type { EngineRequest } from "./engine-request.ts";
import { FullDisks } from "./full-disks.ts";
import { LeaderDuties } from "./leader-duties.ts";
import { LostBodies } from "./lost-bodies.ts";
import type { ReplicaParts } from "./opening.ts";
import type { ReplicaLimits, ReplicaOutside } from "./outside.ts";
import type { Pending } from "./proposals.ts";
import { Proposals } from "./proposals.ts";
import { Reads } from "./reads.ts";
import { Receives } from "./receives.ts";
import { RequestWindow } from "./request-window.ts";
import { Requests } from "./requests.ts";
import { SnapshotReceiving } from "./snapshot-receiving.ts";
import { SnapshotSending } from "./snapshot-sending.ts";
import { NamedStarts, otherVoters } from "./standing.ts";
import { StateWatch } from "./state-watch.ts";
import type { Ticket } from "./ticket.ts";
import { Upkeep } from "./upkeep.ts";
import { LEVEL_2 } from "./wire/features.ts";
import type { RaftPacket } from "./wire/frame.ts";
import { decodeGroupMeta } from "./wire/group-meta.ts";
import type { SnapshotMessage } from "./wire/snapshot-message.ts";
import { WriteWatch } from "./write-watch.ts";

/** What a follower says once it knows its leader. */
const ANSWERS: ReadonlySet<RaftMessage["kind"]> = new Set([
  "append-accepted",
  "append-rejected",
  "heartbeat-response",
]);
/** Rounds of one run; what is left waits for the next, so that I/O gets its turn. */
const ROUNDS_MAX = 64;

export class Replica {
  readonly group: GroupId;
  /** What this and the other replicas know of earlier requests. */
  readonly ages: AgeExchange;
  readonly #limits: ReplicaLimits;
  readonly #outside: ReplicaOutside;
  readonly #store: GroupStore;
  readonly #raft: Raft;
  readonly #applying: Applying;
  readonly #clock = new ClusterClock();
  readonly #anchors: AnchorKeeper;
  readonly #proposals = new Proposals();
  readonly #reads = new Reads();
  readonly #receives: Receives;
  readonly #lost: LostBodies;
  readonly #requests: Requests;
  readonly #window: RequestWindow;
  readonly #duties: LeaderDuties;
  readonly #upkeep: Upkeep;
  readonly #fullDisks: FullDisks;
  readonly #sending: SnapshotSending;
  readonly #receiving: SnapshotReceiving;
  readonly #watch: StateWatch;
  readonly #starts = new NamedStarts();
  #startsAreNews = false;
  #role: SoftState;
  #nowMs: MonotonicMs;
  #wallMs: WallTimeMs;
  readonly #writes = new WriteWatch();

  constructor(
    limits: ReplicaLimits,
    parts: ReplicaParts & { readonly store: GroupStore },
    outside: ReplicaOutside,
    now: { readonly ms: MonotonicMs; readonly wallMs: WallTimeMs },
  ) {
    this.group = parts.store.group;
    this.#limits = limits;
    this.#outside = outside;
    this.#store = parts.store;
    this.#raft = parts.raft;
    this.#watch = new StateWatch({ group: this.group, raft: parts.raft }, outside);
    this.#applying = this.#makeApplying(parts, now.ms);
    this.#anchors = new AnchorKeeper(this.#clock, outside);
    this.ages = new AgeExchange(() => this.machine, outside);
    this.#nowMs = now.ms;
    this.#wallMs = now.wallMs;
    const status = parts.raft.status();
    this.#role = { role: status.role, leader: status.leader, term: status.term };
    this.#clock.raiseFloor(parts.machine.now);
    if (parts.anchor !== undefined) this.#clock.recall(parts.anchor, now);
    this.#lost = new LostBodies({
      store: parts.store,
      givenUp: parts.givenUp,
      machine: () => this.machine,
      ledSince: () => this.#clock.ledSince,
      propose: (command, operations, pending) => this.#propose(command, operations, pending),
    });
    this.#receives = new Receives(limits.waitingPollsMax, {
      machine: () => this.machine,
      readAnswer: outside.readAnswer,
      paused: outside.paused,
      released: (records) => outside.released(records),
      ledSince: () => this.#clock.ledSince,
      lost: this.#lost,
      propose: (command, operations, pending) => this.#propose(command, operations, pending),
      later: (task) => outside.later(task),
      failed: (what) => this.#storeFailed(what),
    });
    this.#requests = this.#makeRequests();
    this.#window = new RequestWindow({
      members: () => parts.raft.status().membership.members,
      understands: (peer, feature) => outside.understands(peer, feature),
    });
    this.#duties = new LeaderDuties({
      group: this.group,
      machine: () => this.machine,
      propose: (command, operations, pending) => this.#propose(command, operations, pending),
      randomBytes: (count) => outside.randomBytes(count),
      isLevelCommon: () => this.#window.isCommon(LEVEL_2),
    });
    this.#upkeep = new Upkeep(limits, parts);
    this.#fullDisks = new FullDisks(parts, outside);
    const later = (task: () => void): void => outside.later(task);
    const failed = (what: StoreFailure): void => this.#storeFailed(what);
    this.#sending = new SnapshotSending({
      store: parts.store,
      send: (to, message) => outside.sendSnapshot(to, message),
      ended: (to, ok, index) => this.#raft.snapshotSent(to, ok ? index : undefined),
      later,
      failed,
    });
    this.#receiving = this.#makeReceiving();
  }

  #makeApplying(
    parts: ReplicaParts & { readonly store: GroupStore },
    nowMs: MonotonicMs,
  ): Applying {
    const learners = { proposals: this.#proposals, clock: this.#clock, watch: this.#watch };
    const outside = this.#outside;
    return new Applying(
      parts,
      learners,
      {
        applied: (entry, machine) => outside.applied(entry, machine),
        newer: (newer) => outside.newer(newer),
        later: (task) => outside.later(task),
        failed: (what) => this.#storeFailed(what),
      },
      nowMs,
    );
  }

  #makeReceiving(): SnapshotReceiving {
    return new SnapshotReceiving({
      store: this.#store,
      send: (to, message) => this.#outside.sendSnapshot(to, message),
      begin: (meta) => this.#beginInstall(meta),
      isPast: (index) => this.#raft.status().commit >= index,
      installed: (meta) => this.#outside.reload(meta),
      aborted: () => this.#abortInstall(),
      later: (task) => this.#outside.later(task),
      failed: (what) => this.#storeFailed(what),
    });
  }

  #makeRequests(): Requests {
    return new Requests(this.#limits, {
      raft: this.#raft,
      receives: this.#receives,
      reads: this.#reads,
      role: () => this.#role,
      isSettled: () => this.#isSettled,
      machine: () => this.machine,
      proposedBytes: () => this.#proposals.bytes,
      propose: (command, operations, pending) => this.#propose(command, operations, pending),
      isStorageFull: () => !this.#fullDisks.takesSends,
      isLevelCommon: () => this.#window.isCommon(LEVEL_2),
    });
  }

  get machine(): QueueMachine {
    return this.#applying.machine;
  }

  get storeStats(): ReturnType<GroupStore["stats"]> {
    return this.#store.stats();
  }

  get raft(): Raft {
    return this.#raft;
  }

  get role(): SoftState {
    return this.#role;
  }

  get isLeader(): boolean {
    return this.#role.role === "leader";
  }

  /** Messages whose bodies are damaged here, and that no replica had when they were last asked. */
  get lost(): Pick<LostBodies, "count" | "list"> {
    return this.#lost;
  }

  /** An operator does without bodies that are lost; `done` is told whether a restart will know it. */
  giveUpLost(refs: readonly BodyRef[], done: (ok: boolean) => void): void {
    this.#lost.giveUp(refs, this.isLeader, done);
  }

  /** Receives waiting on this leader. */
  get waitingPolls(): number {
    return this.#receives.waiting;
  }

  /** The leader's cluster time, or the best lower bound of it. */
  clusterNow(nowMs: MonotonicMs): ClusterTimeMs {
    return this.#clock.now(nowMs);
  }

  // --- events -----------------------------------------------------------------------------------

  /** Lets time pass; call every 10 to 50 ms. */
  tick(nowMs: MonotonicMs, wallMs: WallTimeMs): void {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    this.#raft.tick(nowMs);
    this.#receives.tick(nowMs);
    if (this.isLeader) this.#lost.tick(nowMs);
    this.#sending.tick(nowMs);
    this.#receiving.tick(nowMs);
    this.#watch.tick(nowMs);
    this.#fullDisks.tick(nowMs, this.isLeader);
    this.ages.tick(nowMs);
    this.#anchors.tick(nowMs, wallMs);
    this.#startsAreNews =
      this.isLeader &&
      this.#starts.isNewsIn(this.#raft.matchVector(), this.#raft.recordedMatches());
    if (this.#writes.isSlow(nowMs, this.#limits.slowSyncMs)) {
      this.#outside.slowDisk();
      if (this.isLeader) this.#raft.stepDownFor("slow-disk");
    }
  }

  /** A peer's raft message, with what it says of cluster time. */
  onMessage(
    message: RaftMessage,
    { clusterTime: heard, reckoned }: Pick<RaftPacket, "clusterTime" | "reckoned">,
    nowMs: MonotonicMs,
  ): void {
    this.#nowMs = nowMs;
    const taken =
      message.kind === "append-request" ? this.#fullDisks.admit(message, nowMs) : message;
    if (taken === undefined) this.#raft.heardFrom(nowMs, message.from);
    else this.#raft.step(nowMs, taken);
    if (ANSWERS.has(message.kind) && message.term === this.#role.term) {
      this.#clock.hearReckoning(message.from, reckoned, nowMs);
    }
    if (heard !== undefined && message.term >= this.#role.term) {
      this.#clock.hear(heard, message.term, nowMs);
    }
  }

  onSnapshotMessage(from: NodeId, message: SnapshotMessage, nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#raft.heardFrom(nowMs, from);
    if (message.kind === "want" || message.kind === "done") {
      this.#sending.onMessage(from, message, nowMs);
    } else {
      const { term, applied } = this.#raft.status();
      this.#receiving.onMessage(from, message, { ms: nowMs, term, applied });
    }
  }

  /** A peer's state had this hash. */
  onHash(from: NodeId, said: { readonly index: LogIndex; readonly hash: string }): void {
    this.#watch.told(from, said, this.#nowMs);
  }

  /** The state of now, and of `from` at least, in pieces: for who keeps a copy. */
  snapshot(done: StoreDone<SnapshotSender>, from: LogIndex = logIndex(0)): void {
    this.#upkeep.snapshot(logIndex(Math.max(from, this.machine.appliedIndex)), done);
  }

  /** The connection to or from a peer is gone: it waits for nothing any more. */
  peerDown(peer: NodeId, nowMs: MonotonicMs): void {
    this.#raft.peerDisconnected(nowMs, peer);
  }

  /** Takes a request; the ticket is answered once, perhaps at once. */
  submit(ticket: Ticket, request: EngineRequest): void {
    this.#requests.submit(ticket, request, this.#nowMs);
  }

  /** The asker is gone. A waiting receive is forgotten; one in the log is undone when it is granted. */
  cancel(ticket: Ticket): void {
    ticket.cancelled = true;
    this.#receives.cancel(ticket);
  }

  /** A grant's answer could not be handed on: the messages come back as if it had not been made. */
  undo(grant: GrantedOutcome): void {
    if (this.isLeader && grant.count > 0) this.#receives.undo(grant);
  }

  /** Ends all long polls with an empty answer: the node is stopping. */
  endPolls(): void {
    this.#receives.endAll();
  }

  /** The installed snapshot was loaded into `machine`; a checkpoint of the state before it is over. */
  replaceMachine(machine: QueueMachine, appliedTerm: Term): void {
    this.#applying.replaceMachine(machine, appliedTerm);
    this.#clock.raiseFloor(machine.now);
    this.#watch.reset();
    this.ages.beginAnew();
    this.#outside.checkpointing(false);
    this.#raft.snapshotInstalled();
    this.#receiving.loaded();
  }

  // --- the crank --------------------------------------------------------------------------------

  /** Works off what came in; true when there is more to do at once. */
  run(nowMs: MonotonicMs, wallMs: WallTimeMs): boolean {
    this.#nowMs = nowMs;
    this.#wallMs = wallMs;
    // A checkpoint counts once the log is durable as far as the state is: on a full disk that might never be.
    const isFull = this.#outside.isStorageFull();
    const upTo = isFull ? this.#store.stats().durableIndex : Number.POSITIVE_INFINITY;
    this.#applying.beginTurn(nowMs, upTo);
    for (let round = 0; round < ROUNDS_MAX && this.#applying.mayGoOn; round++) {
      if (this.isLeader) this.#lead();
      const had = this.#raft.hasReady();
      if (had) this.#handle(this.#raft.ready());
      this.#fullDisks.handedOver();
      const applied = this.#applySome();
      if (!had && !applied) {
        if (!this.#applying.isInstalling && this.#upkeep.isDue(nowMs)) {
          this.#upkeep.run(nowMs, {
            machine: this.machine,
            appliedTerm: this.#applying.lastTerm,
            isLeader: this.isLeader,
            fullPeers: this.#outside.fullPeers,
            began: () => this.#outside.checkpointing(true),
            done: (result) => this.#outside.later(() => this.#checkpointed(result)),
          });
        }
        return false;
      }
    }
    return true;
  }

  /** Gives the machine's copying for a checkpoint a turn. */
  pump(bytesMax: number): void {
    this.#store.pump(bytesMax);
  }

  /** An election may have been won on a log whose end is not applied yet: until it is, nobody is answered. */
  get #isSettled(): boolean {
    return this.isLeader && this.#clock.ledSince < Number.POSITIVE_INFINITY;
  }

  /** Settles this leader, if it has heard enough of the others. */
  #settle(): boolean {
    const others = otherVoters(this.#raft.status());
    if (!this.#clock.maySettle(others, this.#nowMs)) return false;
    this.#clock.settle(others, this.#nowMs);
    // From this entry the others know it, too.
    this.#flush();
    this.#requests.admit(this.#nowMs);
    return true;
  }

  #lead(): void {
    if (!this.#isSettled) {
      if (this.#applying.lastTerm < this.#role.term || !this.#settle()) return;
    }
    const clusterNow = this.#clock.now(this.#nowMs);
    this.#receives.wake(this.#nowMs);
    const wantsTimeEntry = this.#duties.run(this.#nowMs, clusterNow, this.#proposals.inFlight);
    const open = this.#proposals.hasOpen;
    if (!open && !wantsTimeEntry && !this.#startsAreNews) return;
    // While a write is in flight the open entry gathers: the next write takes all of it.
    if (this.#writes.isIdle || this.#proposals.isFull) this.#flush();
  }

  #flush(): void {
    const vector = this.#takeMatchVector();
    const closed = this.#proposals.close({
      clusterTimeMs: this.#clock.now(this.#nowMs),
      wallTimeMs: this.#wallMs,
      matchVector: vector,
      isNarrow: this.#window.isNarrow(this.#nowMs),
    });
    const result = this.#raft.propose([closed.data]);
    if (!result.ok) {
      this.#proposals.refused(closed);
      return;
    }
    this.#proposals.proposed(closed, result.firstIndex, result.term);
    if (vector !== undefined) this.#starts.named(vector);
  }

  /** For the entry that is closed now: once a second, and as soon as somebody started anew. */
  #takeMatchVector(): readonly RecordedMatch[] | undefined {
    const vector = this.#startsAreNews
      ? this.#raft.matchVector()
      : this.#duties.takeMatchVector(this.#nowMs, () => this.#raft.matchVector());
    this.#startsAreNews = false;
    return vector;
  }

  #handle(ready: Ready): void {
    if (ready.softState !== undefined) this.#roleChanged(ready.softState);
    if (ready.writeId !== undefined) this.#write(ready, ready.writeId);
    for (const message of ready.messages) {
      // Stamped here, before the frame is queued: a follower's estimate is never ahead of us.
      if (this.isLeader) this.#outside.sendRaft(message, this.#clock.now(this.#nowMs), undefined);
      else this.#outside.sendRaft(message, undefined, this.#reckoningFor(message));
    }
    if (ready.committed !== undefined) this.#applying.add(ready.committed);
    for (const { context, index } of ready.readStates) this.#reads.confirmed(context, index);
    // The state may be far enough already: with nothing new to apply nobody else would answer.
    if (ready.readStates.length > 0) this.#reads.answerUpTo(this.machine.appliedIndex);
    for (const request of ready.readEntries) {
      this.#store.readEntries(request, (result) =>
        this.#outside.later(() => {
          if (result.ok) this.#raft.entriesRead(request, result.value);
          else this.#storeFailed(result.failure);
        }),
      );
    }
    for (const { to } of ready.sendSnapshots) {
      if (this.#fullDisks.withholdsSnapshot(to)) this.#raft.snapshotSent(to, undefined);
      else this.#sending.start(to, this.#role.term, this.#nowMs);
    }
  }

  #reckoningFor(message: RaftMessage): ClusterTimeMs | undefined {
    return message.to === this.#role.leader ? this.#clock.reckoning(this.#nowMs) : undefined;
  }

  #write(ready: Ready, writeId: number): void {
    this.#writes.began(this.#nowMs);
    this.#store.append({ hardState: ready.hardState, entries: ready.entries }, (result) =>
      this.#outside.later(() => {
        this.#writes.ended(this.#nowMs);
        if (!result.ok) {
          this.#storeFailed(result.failure);
          return;
        }
        this.#raft.persisted(writeId);
        this.#noteVectors(ready.entries);
      }),
    );
  }

  /** What the others had is known before it is applied: an old copy of a disk may ask for votes until then. */
  #noteVectors(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const vector = entry.kind === "commands" ? readMatchVector(entry.data) : undefined;
      if (vector !== undefined) this.#raft.recordMatchVector(entry, vector);
    }
  }

  #roleChanged(state: SoftState): void {
    const wasLeader = this.isLeader;
    this.#role = state;
    this.#store.setLeading(state.role === "leader", state.term);
    if (state.role === "leader" && !wasLeader) {
      this.#clock.startLeading(state.term, this.#nowMs);
      this.#duties.startLeading();
      this.#starts.reset();
    } else if (state.role !== "leader" && wasLeader) {
      this.#clock.stopLeading(this.#nowMs);
      this.#proposals.loseAll();
      this.#reads.loseAll();
      this.#requests.loseAll(state.leader);
      this.#receives.loseAll(state.leader);
      this.#lost.clear();
      this.#sending.stopAll();
    }
    this.#outside.roleChanged(state);
  }

  #applySome(): boolean {
    const last = this.#applying.run();
    if (last === undefined) return false;
    this.#reads.answerUpTo(last);
    for (const queue of this.machine.drainWoken()) if (this.isLeader) this.#receives.woke(queue);
    return true;
  }

  #propose(command: Uint8Array, operations: number, pending: Pending | undefined): void {
    if (this.#proposals.isFull) this.#flush();
    if (this.#proposals.add(command, operations, pending)) return;
    this.#flush();
    const added = this.#proposals.add(command, operations, pending);
    assert(added, "an empty entry takes any valid command");
  }

  // --- snapshots and storage --------------------------------------------------------------------

  #beginInstall(meta: CheckpointMeta): boolean {
    const group = decodeGroupMeta(meta.membership);
    if (group === undefined) return false;
    const { index, term } = meta;
    const begun = this.#raft.beginSnapshotInstall({ index, term, ...group });
    // One that is refused may come while the state of the one before is being loaded.
    if (begun) this.#applying.isInstalling = true;
    return begun;
  }

  #abortInstall(): void {
    if (!this.#applying.isInstalling) return;
    this.#applying.isInstalling = false;
    this.#raft.snapshotAborted();
  }

  #checkpointed(result: StoreFailure | undefined): void {
    this.#outside.checkpointing(false);
    if (result !== undefined) this.#storeFailed(result);
  }

  #storeFailed(what: StoreFailure): void {
    // The first is tried again, the second means that we are stopping, and of damage the store itself tells the
    // node once the next start knows of it: who dies before that meets it again, and again.
    if (what.code === "no-space" || what.code === "closed" || what.code === "damaged") return;
    this.#outside.fatal(`storage: ${what.message}`);
  }
}
