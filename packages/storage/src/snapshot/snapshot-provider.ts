/**
 * Provides a group's snapshots to followers and backups. At most one snapshot is prepared at a time, and all callers
 * share it. It is kept while it is being read and for a while after, so that an interrupted transfer can resume with
 * the same chunks. If preparation finds corrupt bodies, they are repaired and the snapshot is prepared again.
 */
import { type LogIndex, logIndex, must } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import { CHECKPOINT_CORRUPT, type SnapshotSender } from "../api/snapshot-transfer.ts";
import type { StoreDone, StoreFailure } from "../io/store-result.ts";
import type { BodyRepairer } from "../repair/body-repair.ts";
import { PreparedSnapshot, SNAPSHOT_RELEASED, type SnapshotState } from "./prepared-snapshot.ts";

/** Maximum number of requests that may wait for one preparation. */
const WAITING_MAX = 64;
/** Maximum concurrent entry repairs. Each entry is up to 8 MiB, and a bad disk region may hold thousands. */
const CONCURRENT_REPAIRS_MAX = 8;
/**
 * Log retained during a follower's transfer, relative to the snapshot's size. With less, the follower would need
 * another snapshot right away.
 */
const RETAINED_LOG_FRACTION: number = 1 / 2;

/** The state that snapshots are taken from, with the component that repairs it. */
export interface RepairableState extends SnapshotState {
  readonly repairer: Pick<BodyRepairer, "repair" | "isPartlyCorrupt">;
}

/** The corrupt entries found by the attempts to prepare a snapshot. */
interface KnownCorruption {
  /** Entries whose repair has been attempted. */
  readonly repaired: ReadonlySet<number>;
  /** Entries that are still corrupt: only in record contents (`partial`), or entirely (`blank`). */
  readonly partial: ReadonlySet<number>;
  readonly blank: ReadonlySet<number>;
}

const NO_CORRUPTION: KnownCorruption = {
  repaired: new Set(),
  partial: new Set(),
  blank: new Set(),
};

/** Prepares, shares and expires the one snapshot that a group offers. */
export class SnapshotProvider {
  readonly #deps: GroupDeps;
  readonly #failed: (failure: StoreFailure) => void;
  #prepared: PreparedSnapshot | undefined;
  /** The attempt that found corruption. It keeps its pins until the next attempt takes them over. */
  #earlier: PreparedSnapshot | undefined;
  /** A token that identifies the batch of repairs that the next attempt is waiting for. */
  #repairRound: object | undefined;
  #waiting: StoreDone<SnapshotSender>[] = [];
  #isForFollower = false;
  /** Number of unreleased senders of the prepared snapshot. */
  #holders = 0;
  #readers = 0;
  /** The number of entries with bodies when the snapshot began. */
  #bodyEntries = 0;
  #usedAtMs = 0;
  #nowMs = 0;

  constructor(deps: GroupDeps, failed: (failure: StoreFailure) => void) {
    this.#deps = deps;
    this.#failed = failed;
  }

  /** True while a snapshot is choosing its entries. No entry may be released meanwhile. */
  get planning(): boolean {
    return this.#prepared?.planning === true;
  }

  /** Whether a snapshot needs further ticks before it is ready. */
  get isPreparing(): boolean {
    return this.#prepared?.ready === false;
  }

  /** The first log index that a follower needs after installing the current snapshot. */
  get neededFrom(): number {
    return this.#prepared === undefined ? Number.MAX_SAFE_INTEGER : this.#prepared.meta.index + 1;
  }

  /** Bytes of log to retain during the transfer, which takes longer for a large snapshot. 0 for a backup. */
  get logBytes(): number {
    return this.#isForFollower ? (this.#prepared?.bytes ?? 0) * RETAINED_LOG_FRACTION : 0;
  }

  /** Marks the current snapshot as being for a follower, which will need the log after it. */
  keepLog(): void {
    this.#isForFollower = true;
  }

  /** Provides a snapshot that ends at or after `least`, which is the start of the log or the caller's minimum. */
  create(state: RepairableState, least: number, done: StoreDone<SnapshotSender>): void {
    const meta = state.generation.meta;
    if (meta === undefined || this.#waiting.length === WAITING_MAX) {
      const message =
        meta === undefined
          ? "there is no checkpoint yet"
          : "too many requests are waiting for a snapshot";
      done({ ok: false, failure: { code: "closed", message } });
      return;
    }
    if (state.generation.corruption !== undefined) {
      done({ ok: false, failure: CHECKPOINT_CORRUPT });
      return;
    }
    this.#usedAtMs = this.#nowMs;
    const isReplaceable = this.#holders === 0 && this.#isMostlyDead(state);
    const from = isReplaceable ? Math.max(least, meta.index) : least;
    // A snapshot that began just after its checkpoint also contains the dead entries that the checkpoint then released.
    if (isReplaceable && bodyEntriesOf(state) < this.#bodyEntries) this.#drop();
    if (this.#prepared !== undefined && this.#prepared.meta.index < from) this.#drop();
    if (this.#prepared?.ready === true) {
      done({ ok: true, value: this.#sender(this.#prepared) });
      return;
    }
    this.#waiting.push(done);
    if (this.#prepared === undefined && this.#repairRound === undefined) {
      this.#prepare(state, NO_CORRUPTION);
    }
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    // On a full disk, the log that follows the snapshot is reclaimed. Retaining later entries would only fill the disk
    // again.
    if (this.#deps.wal.isFull) this.#isForFollower = false;
    const prepared = this.#prepared;
    if (prepared === undefined) return;
    if (!prepared.ready) {
      this.#usedAtMs = nowMs;
      prepared.pump();
      return;
    }
    const isIdle = nowMs - this.#usedAtMs > this.#deps.limits.snapshotIdleMs;
    // The snapshot's pinned segments may be the only space that can be reclaimed on a full disk.
    const blocksReclaim = this.#deps.wal.isFull && this.#holders === 0;
    if ((isIdle || blocksReclaim) && this.#readers === 0) this.#drop();
  }

  /**
   * Whether a newer checkpoint would give a much smaller snapshot: a follower's snapshot is of the latest checkpoint,
   * but most of its bodies have been released since.
   */
  wantsCheckpoint(state: SnapshotState): boolean {
    const isNewest = this.#prepared?.meta.index === state.generation.meta?.index;
    return this.#isForFollower && isNewest && this.#isMostlyDead(state);
  }

  /** Releases a snapshot that is only kept for reuse. */
  dropUnused(): void {
    if (this.#prepared?.ready === true && this.#holders === 0) this.#drop();
  }

  /** Releases the current snapshot. */
  stop(): void {
    this.#drop();
  }

  /**
   * Whether most bodies in the snapshot have been released. Such a snapshot is replaced by a later, smaller snapshot,
   * which may fit on a follower that ran out of space.
   */
  #isMostlyDead({ map }: SnapshotState): boolean {
    if (this.#prepared?.ready !== true) return false;
    return map.ledger.allLiveBytes * 2 < this.#prepared.root.list.bodyBytes;
  }

  #prepare(state: RepairableState, known: KnownCorruption): void {
    const { partial, blank } = known;
    const parts = { ...state, partial, blank, earlier: this.#earlier };
    this.#earlier = undefined;
    const prepared = new PreparedSnapshot(this.#deps, parts, (result) => {
      if (this.#prepared !== prepared) return;
      if (typeof result === "object" && "corrupt" in result) {
        this.#prepared = undefined;
        this.#earlier = prepared;
        this.#repair(state, known, result.corrupt);
      } else this.#finished(prepared, result);
    });
    this.#prepared = prepared;
    this.#holders = 0;
    this.#bodyEntries = bodyEntriesOf(state);
    prepared.pump();
  }

  #repair(state: RepairableState, known: KnownCorruption, corrupt: readonly number[]): void {
    const round = {};
    this.#repairRound = round;
    const repaired = new Set([...known.repaired, ...corrupt]);
    const partial = new Set(known.partial);
    const blank = new Set(known.blank);
    let at = 0;
    let open = 0;
    let isStarting = false;
    for (const index of corrupt) state.map.previous.forget(index);
    const startMore = (): void => {
      // Synchronous completions return to the loop below, so that the stack does not grow with the number of entries.
      if (isStarting || this.#repairRound !== round) return;
      isStarting = true;
      for (; open < CONCURRENT_REPAIRS_MAX && at < corrupt.length; at++) {
        open += 1;
        begin(logIndex(must(corrupt[at], "a corrupt entry")));
      }
      isStarting = false;
      if (open > 0) return;
      this.#repairRound = undefined;
      if (this.#waiting.length > 0) this.#prepare(state, { repaired, partial, blank });
    };
    const done = (): void => {
      open -= 1;
      startMore();
    };
    const begin = (index: LogIndex): void => {
      if (known.repaired.has(index)) {
        state.repairer.isPartlyCorrupt(index, (isPartial) => {
          (isPartial ? partial : blank).add(index);
          done();
        });
      } else state.repairer.repair(index, done);
    };
    startMore();
  }

  #finished(prepared: PreparedSnapshot, result: "ready" | StoreFailure): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    if (result !== "ready") {
      this.#prepared = undefined;
      for (const done of waiting) done({ ok: false, failure: result });
      if (result !== CHECKPOINT_CORRUPT) this.#failed(result);
      return;
    }
    for (const done of waiting) done({ ok: true, value: this.#sender(prepared) });
  }

  /** Releases the current snapshot. Its readers get `closed` on their next request. */
  #drop(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#prepared?.release();
    this.#earlier?.release();
    this.#earlier = undefined;
    this.#prepared = undefined;
    this.#repairRound = undefined;
    this.#isForFollower = false;
    for (const done of waiting) done({ ok: false, failure: SNAPSHOT_RELEASED });
  }

  #sender(prepared: PreparedSnapshot): SnapshotSender {
    const { bytes, id, list } = prepared.root;
    let released = false;
    this.#holders += 1;
    return {
      meta: prepared.meta,
      id,
      manifest: bytes,
      chunkCount: list.count,
      bytes: list.bytes,
      readChunk: (number, done) => {
        if (released || this.#prepared !== prepared) {
          done({ ok: false, failure: SNAPSHOT_RELEASED });
          return;
        }
        this.#readChunk(prepared, number, done);
      },
      release: () => {
        if (released) return;
        released = true;
        if (this.#prepared === prepared) this.#holders -= 1;
        this.#usedAtMs = this.#nowMs;
      },
    };
  }

  #readChunk(prepared: PreparedSnapshot, number: number, done: StoreDone<Uint8Array>): void {
    this.#usedAtMs = this.#nowMs;
    this.#readers += 1;
    prepared.readChunk(number, (read) => {
      this.#readers -= 1;
      if (!read.ok && this.#prepared === prepared) {
        if (read.failure.code === "closed") this.#drop();
        else this.#failed(read.failure);
      }
      done(read);
    });
  }
}

function bodyEntriesOf({ map: { ledger } }: SnapshotState): number {
  return [...ledger.refs()].reduce((sum, ref) => sum + ledger.bodyEntries(ref), 0);
}
