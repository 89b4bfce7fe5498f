/**
 * Applies committed entries to the queue state machine in order, and passes each command's outcome to its waiting
 * caller. The work per event-loop iteration is bounded.
 */
import type { BufferPool, LogIndex, MonotonicMs, NewerFormat, Term } from "@kqueuey/base";
import type { Outcome, QueueMachine } from "@kqueuey/queue";
import { newerEntry, readMatchVector } from "@kqueuey/queue";
import type { Entry, Raft, Ready } from "@kqueuey/raft";
import type { GroupStore, StoreFailure } from "@kqueuey/storage";
import type { ClusterClock } from "../clock/cluster-clock.ts";
import type { PendingCommand, Proposals } from "../proposals/proposals.ts";
import type { RecoveredReplica } from "../startup/open-replica.ts";
import { CommittedEntries } from "./committed-entries.ts";
import { type ConsistencyChecker, HASH_EVERY_ENTRIES } from "./consistency-checker.ts";
import { EntryReleaser } from "./entry-releaser.ts";

/**
 * The limits for one event-loop iteration; the last entry may exceed them. They let a node respond to its peers however
 * large the backlog is, and keep the leader's work on client responses to a few milliseconds.
 */
const BYTES_MAX = 1024 * 1024;
const OPERATIONS_MAX = 1_024;
/** What an entry counts for if it has left work that is due, which shows that it has used up one of its budgets. */
const HOUSEKEEPING_OPERATIONS = 512;
/**
 * A follower collects small entries for this long, or up to this size. Applying them together costs less than
 * applying each with cold CPU caches, while the leader waits for the follower's write. Nothing waits for a follower's
 * state, so a batch that is due does not wake the node: it is applied with the next input or tick.
 */
export const BATCH_MS = 50;
export const BATCH_BYTES: number = 64 * 1024;

/** The components of the replica that are notified of each applied entry. */
interface EntryObservers {
  readonly proposals: Pick<Proposals, "take">;
  readonly clock: Pick<ClusterClock, "raiseFloor" | "observeSynchronized">;
  readonly consistency: Pick<ConsistencyChecker, "reached">;
}

interface ApplierState extends Pick<RecoveredReplica, "machine" | "appliedTerm"> {
  readonly store: Pick<GroupStore, "readEntries" | "bodiesAdded" | "bodiesReleased">;
  readonly raft: Pick<Raft, "applied" | "recordMatchVector" | "firstCachedIndex">;
}

/** The callbacks of {@link Applier}. */
export interface ApplierDeps {
  readonly buffers: BufferPool | undefined;
  /** Reports an applied entry. */
  applied(entry: Entry, machine: QueueMachine): void;
  /** Reports an entry in a newer format, on which the process exits. */
  newer(newer: NewerFormat): void;
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

/** Owns the queue state machine and applies committed entries to it. */
export class Applier {
  /** True during a snapshot installation. Nothing is applied, because the snapshot supersedes all pending entries. */
  isInstalling = false;
  readonly #store: ApplierState["store"];
  readonly #raft: ApplierState["raft"];
  readonly #observers: EntryObservers;
  readonly #deps: ApplierDeps;
  readonly #committed: CommittedEntries;
  readonly #releaser: EntryReleaser | undefined;
  readonly #outcomes: { readonly pending: PendingCommand; readonly outcome: Outcome }[] = [];
  #machine: QueueMachine;
  #lastTerm: Term;
  /** True once an entry in a newer format was found, which stops applying permanently. */
  #isHalted = false;
  #unfinishedEntry: LogIndex | undefined;
  /** The callers of the entry that is being applied. */
  #pending: ReturnType<Proposals["take"]>;
  /** The time, index limit and counters of the current event-loop iteration. */
  #nowMs: MonotonicMs;
  #upTo = 0;
  #bytes = 0;
  #operations = 0;
  /** When applying last caught up with the committed entries, and the size of those committed since. */
  #caughtUpAtMs = Number.NEGATIVE_INFINITY;
  #batchBytes = 0;

  constructor(
    state: ApplierState,
    observers: EntryObservers,
    deps: ApplierDeps,
    nowMs: MonotonicMs,
  ) {
    this.#store = state.store;
    this.#raft = state.raft;
    this.#machine = state.machine;
    this.#lastTerm = state.appliedTerm;
    this.#observers = observers;
    this.#deps = deps;
    this.#releaser = deps.buffers && new EntryReleaser(deps.buffers);
    this.#nowMs = nowMs;
    this.#committed = new CommittedEntries({
      store: state.store,
      later: (task) => deps.later(task),
      failed: (what) => deps.failed(what),
    });
  }

  get machine(): QueueMachine {
    return this.#machine;
  }

  /** The term of the last applied entry. */
  get lastTerm(): Term {
    return this.#lastTerm;
  }

  /** The entry whose effects are incomplete. Outside `run`, it is defined only if applying that entry has thrown. */
  get unfinishedEntry(): LogIndex | undefined {
    return this.#unfinishedEntry;
  }

  /** Tells the callers whom an exception has left without an outcome that their commands may have taken effect. */
  loseOutcomes(): void {
    const applied = this.#outcomes.splice(0).map(({ pending }) => pending);
    const callers = new Set([...applied, ...(this.#pending ?? [])]);
    this.#pending = undefined;
    for (const caller of callers) caller?.lost();
  }

  /** Switches to the state machine of an installed snapshot, carrying over the archived deduplication records. */
  replaceMachine(machine: QueueMachine, lastTerm: Term): void {
    for (const period of this.#machine.archivedPeriods()) machine.restorePeriod(period);
    this.#machine = machine;
    this.#lastTerm = lastTerm;
    this.#committed.clear();
    this.isInstalling = false;
  }

  /**
   * Queues a committed range from Raft, and releases the memory of earlier entries. The caller must first send the
   * messages of the same `Ready`, because they may contain those entries.
   */
  add(committed: NonNullable<Ready["committed"]>): void {
    this.#committed.add(committed);
    this.#releaser?.releaseUpTo(
      Math.min(this.#machine.appliedIndex, this.#raft.firstCachedIndex - 1),
    );
    this.#releaser?.add(committed.entries);
    for (const { data } of committed.entries) this.#batchBytes += data.length;
  }

  /** False while a follower should collect more entries. The first entry after a quiet period never waits. */
  get isBatchDue(): boolean {
    return this.#batchBytes >= BATCH_BYTES || this.#nowMs - this.#caughtUpAtMs >= BATCH_MS;
  }

  /** Starts an event-loop iteration, in which no entry after `upTo` is applied. */
  beginRun(nowMs: MonotonicMs, upTo: number): void {
    this.#nowMs = nowMs;
    this.#upTo = upTo;
    this.#bytes = 0;
    this.#operations = 0;
  }

  /** True if more entries may be applied in this iteration. */
  get canContinue(): boolean {
    return !this.#isHalted && this.#bytes < BYTES_MAX && this.#operations < OPERATIONS_MAX;
  }

  /**
   * Applies the available entries within the limits. Returns the last applied index, or undefined if there was none.
   */
  run(): LogIndex | undefined {
    let last: LogIndex | undefined;
    while (!this.isInstalling && this.canContinue && this.#machine.appliedIndex < this.#upTo) {
      const entry = this.#committed.next();
      if (entry === undefined || !this.#isReadable(entry)) break;
      this.#apply(entry);
      last = entry.index;
      // A backup may need a snapshot of exactly this state.
      if (this.#machine.endedFreeze?.index === last) break;
    }
    if (last === undefined) return undefined;
    if (this.#committed.isEmpty) {
      this.#caughtUpAtMs = this.#nowMs;
      this.#batchBytes = 0;
    }
    this.#unfinishedEntry = last;
    this.#machine.drainAddedBodies((entry, count, areShared) =>
      this.#store.bodiesAdded(entry, count, areShared),
    );
    // The callers run code that all groups share, so their exceptions are not this replica's alone.
    this.#unfinishedEntry = undefined;
    for (const { pending, outcome } of this.#outcomes.splice(0)) pending.settled(outcome);
    this.#unfinishedEntry = last;
    this.#machine.drainReleasedBodies((entry, count) => this.#store.bodiesReleased(entry, count));
    this.#unfinishedEntry = undefined;
    this.#raft.applied(last);
    return last;
  }

  /** Returns false, and stops applying, if the entry was written in a newer format. */
  #isReadable(entry: Entry): boolean {
    const newer = entry.kind === "commands" ? newerEntry(entry.index, entry.data) : undefined;
    if (newer === undefined) return true;
    this.#isHalted = true;
    this.#deps.newer(newer);
    return false;
  }

  #apply(entry: Entry): void {
    const { proposals, consistency } = this.#observers;
    const pending = proposals.take(entry.index, entry.term);
    this.#unfinishedEntry = entry.index;
    this.#pending = pending;
    if (entry.kind === "commands") this.#applyCommands(entry, pending);
    else this.#machine.skip(entry.index);
    this.#unfinishedEntry = undefined;
    this.#pending = undefined;
    this.#lastTerm = entry.term;
    this.#bytes += entry.data.length;
    this.#deps.applied(entry, this.#machine);
    if (entry.index % HASH_EVERY_ENTRIES === 0)
      consistency.reached(entry.index, this.#machine.chainHash, this.#nowMs);
  }

  #applyCommands(entry: Entry, pending: readonly (PendingCommand | undefined)[] | undefined): void {
    const sink =
      pending === undefined
        ? undefined
        : {
            outcome: (ordinal: number, outcome: Outcome): void => {
              const each = pending[ordinal];
              if (each !== undefined) this.#outcomes.push({ pending: each, outcome });
            },
          };
    this.#operations += this.#machine.apply(entry.index, entry.data, sink);
    if (this.#machine.pending()) this.#operations += HOUSEKEEPING_OPERATIONS;
    const { clock } = this.#observers;
    const vector = readMatchVector(entry.data);
    if (vector !== undefined) this.#raft.recordMatchVector(entry, vector);
    clock.raiseFloor(this.#machine.now);
    clock.observeSynchronized(entry.term);
  }
}
