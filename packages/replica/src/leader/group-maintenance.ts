/**
 * The commands that a leader proposes for its group as a whole:
 *
 * - setting a new cluster's secret and feature level, and raising the level of older data;
 * - proposing a time entry (an entry without commands, which advances cluster time) when a lease or delay is due;
 * - proposing a time entry when an idle group has expired records of retries to free;
 * - scheduling match vectors, which record in the log how far each member has acknowledged;
 * - completing queue creations and deletions that their callers abandoned.
 */
import type { ClusterTimeMs, GroupId, MonotonicMs } from "@kqueuey/base";
import { ByteWriter } from "@kqueuey/base";
import type { CatalogueEntry, MatchVector, QueueId, QueueMachine } from "@kqueuey/queue";
import {
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeForgetQueue,
  encodeInitCluster,
  encodeRaiseLevel,
  NO_REQUEST_ID,
} from "@kqueuey/queue";
import type { LeaderContext, LeaderContextDeps } from "../proposals/leader-context.ts";

/** While any timer is pending, an entry advances the state machine's time at least this often. */
const TIME_ENTRY_EVERY_MS = 10_000;
const MATCH_VECTOR_EVERY_MS = 1_000;
const UNFINISHED_CHECK_EVERY_MS = 1_000;
/**
 * Callers normally complete their own queue creations and deletions. A change that is unfinished for this long counts
 * as abandoned.
 */
const UNFINISHED_AFTER_MS = 3_000;
const UNFINISHED_AT_ONCE = 16;
/**
 * The nodes of a new cluster report their features within this time. Later, only an operator can raise the feature
 * level above the lowest one that is served.
 */
export const LEVEL_WITHIN_MS = 30_000;

/** When the next check for abandoned changes is due. The replica keeps it, so the rate limit spans re-elections. */
export interface UnfinishedCheckTimer {
  dueMs: number;
}

/**
 * The deadline for raising a new cluster's feature level without an operator. The replica keeps it, so an election
 * just after the cluster was created does not leave the cluster below the newest level.
 */
export interface NewClusterPeriod {
  untilMs: number;
}

/** The collaborators of {@link GroupMaintenance}. */
export interface GroupMaintenanceDeps
  extends Pick<LeaderContext, "machine" | "propose">,
    Pick<LeaderContextDeps, "supportedLevel" | "mandatoryLevel"> {
  readonly group: GroupId;
  readonly unfinishedCheck: UnfinishedCheckTimer;
  readonly newCluster: NewClusterPeriod;
  randomBytes(count: number): Uint8Array;
}

/** The maintenance of one period of leadership. */
export class GroupMaintenance {
  readonly #deps: GroupMaintenanceDeps;
  #initProposed = false;
  #proposedLevel = 0;
  #lastVectorMs = -Infinity;
  readonly #unfinishedSince = new Map<QueueId, MonotonicMs>();

  constructor(deps: GroupMaintenanceDeps) {
    this.#deps = deps;
  }

  /** Proposes the secret and the feature level if they are missing. The other tasks wait for the level. */
  initialize(nowMs: MonotonicMs): void {
    const machine = this.#deps.machine();
    const { newCluster } = this.#deps;
    if (!this.#initProposed && this.#deps.group === 0 && machine.secret === undefined) {
      this.#initProposed = true;
      const writer = new ByteWriter();
      const secret = this.#deps.randomBytes(32);
      encodeInitCluster(writer, { requestId: NO_REQUEST_ID, secret });
      this.#proposeWithRetry(writer.take(), () => {
        this.#initProposed = false;
      });
      newCluster.untilMs = nowMs + LEVEL_WITHIN_MS;
    }
    if (this.#deps.group === 0 && machine.secret === undefined) return;
    const optionalLevel = nowMs < newCluster.untilMs ? this.#deps.supportedLevel() : 0;
    const level = Math.max(optionalLevel, this.#deps.mandatoryLevel());
    if (level > Math.max(machine.level, this.#proposedLevel)) this.#raiseLevel(level);
  }

  /** Proposes the commands that are due. Returns true if an entry is needed only to advance cluster time. */
  run(nowMs: MonotonicMs, clusterNow: ClusterTimeMs, entriesInFlight: number): boolean {
    const machine = this.#deps.machine();
    const { unfinishedCheck } = this.#deps;
    this.initialize(nowMs);
    if (nowMs >= unfinishedCheck.dueMs) {
      unfinishedCheck.dueMs = nowMs + UNFINISHED_CHECK_EVERY_MS;
      this.#resumeUnfinished(machine, nowMs);
    }
    if (entriesInFlight > 0) return false; // The next applied entry advances the time anyway.
    if (machine.pending() || machine.recordsDueMs <= clusterNow) return true;
    const due = machine.nextDue();
    if (due === undefined) return false;
    return due <= clusterNow || clusterNow - machine.now >= TIME_ENTRY_EVERY_MS;
  }

  #raiseLevel(level: number): void {
    this.#proposedLevel = level;
    const writer = new ByteWriter();
    encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level });
    this.#proposeWithRetry(writer.take(), () => {
      this.#proposedLevel = 0;
    });
  }

  /**
   * Proposes a command, and calls `lost` if it is dropped so that the caller can retry. This leader may still need to
   * retry, because Raft rejects entries during a leadership transfer and the transfer may fail.
   */
  #proposeWithRetry(command: Uint8Array, lost: () => void): void {
    this.#deps.propose(command, 1, { settled: () => undefined, lost });
  }

  /** Returns a match vector for the entry that is about to be proposed, at most once a second. */
  takeMatchVector(nowMs: MonotonicMs, make: () => MatchVector): MatchVector | undefined {
    if (nowMs - this.#lastVectorMs < MATCH_VECTOR_EVERY_MS) return undefined;
    this.#lastVectorMs = nowMs;
    return make();
  }

  #resumeUnfinished(machine: QueueMachine, nowMs: MonotonicMs): void {
    const unfinished = machine.unfinished(UNFINISHED_AT_ONCE);
    const seen = new Set<QueueId>();
    for (const entry of unfinished) {
      seen.add(entry.queueId);
      const since = this.#unfinishedSince.get(entry.queueId) ?? nowMs;
      this.#unfinishedSince.set(entry.queueId, since);
      if (nowMs - since < UNFINISHED_AFTER_MS) continue;
      this.#unfinishedSince.set(entry.queueId, nowMs);
      this.#resume(entry);
    }
    for (const id of this.#unfinishedSince.keys())
      if (!seen.has(id)) this.#unfinishedSince.delete(id);
  }

  /**
   * Completes a creation or deletion: first that of the queue and, once that is applied, that of its name. For a queue
   * in a data group the first command is enough, because the reconciler then takes over.
   */
  #resume(entry: CatalogueEntry): void {
    const { creation, name, placement, queueId } = entry;
    const target = { requestId: NO_REQUEST_ID, queueId };
    const first = new ByteWriter();
    const second = new ByteWriter();
    // The catalogue holds the creation parameters only while the name is reserved.
    if (creation === undefined) {
      encodeDeleteQueue(first, target);
      encodeForgetQueue(second, target);
    } else {
      encodeCreateQueue(first, { ...target, name, placement, ...creation });
      encodeConfirmQueue(second, target);
    }
    this.#deps.propose(first.take(), 1, {
      settled: () => {
        if (entry.group === this.#deps.group) this.#deps.propose(second.take(), 1, undefined);
      },
      lost: () => undefined,
    });
  }
}
