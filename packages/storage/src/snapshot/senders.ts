/**
 * The snapshots that a group offers: at most one prepared at a time, shared by all who need one, kept
 * while somebody reads it and for a while after, so that a broken transfer goes on with the same pieces. Bodies that
 * are found damaged are mended, and the snapshot is prepared again.
 */
import { type LogIndex, logIndex, must } from "@kqueuey/base";
import type { GroupPorts } from "../group/group-deps.ts";
import type { BodyMender } from "../repair/body-repair.ts";
import type { StoreDone, StoreFailure } from "../store-types.ts";
import { LET_GO, PreparedSnapshot, type SnapshotState } from "./prepared.ts";
import type { SnapshotSender } from "./types.ts";

/** Requests that may wait for one preparation. */
const WAITING_MAX = 64;
/** Damaged entries read and asked for at a time, each at most 8 MiB: a bad stretch of a disk may hold thousands. */
const MENDED_AT_ONCE = 8;
/** Log kept while a follower takes a snapshot, in proportion to that: with less it would need another one at once. */
const LOG_PART: number = 1 / 2;

/** The state that snapshots are made of, and who mends it. */
export interface SoundState extends SnapshotState {
  readonly mender: Pick<BodyMender, "mend" | "isPartlyDamaged">;
}

/** Damaged entries that were met while a snapshot was prepared. */
interface Damaged {
  /** Everything was done for them that can be. */
  readonly mended: ReadonlySet<number>;
  /** And they are damaged still: in nothing but contents of records, or so that nothing of them can be trusted. */
  readonly partial: ReadonlySet<number>;
  readonly blank: ReadonlySet<number>;
}

const NOTHING_DAMAGED: Damaged = { mended: new Set(), partial: new Set(), blank: new Set() };

export class SnapshotSenders {
  readonly #ports: GroupPorts;
  readonly #failed: (failure: StoreFailure) => void;
  #prepared: PreparedSnapshot | undefined;
  /** Found damage, and holds what it was made of until the next preparation takes that over. */
  #earlier: PreparedSnapshot | undefined;
  /** Stands for the mending that the next preparation waits for. */
  #mending: object | undefined;
  #waiting: StoreDone<SnapshotSender>[] = [];
  #isForFollower = false;
  /** Senders of what is prepared that were not released. */
  #holders = 0;
  #readers = 0;
  #usedAtMs = 0;
  #nowMs = 0;

  constructor(ports: GroupPorts, failed: (failure: StoreFailure) => void) {
    this.#ports = ports;
    this.#failed = failed;
  }

  /** A snapshot is deciding which entries it needs: none may be let go. */
  get planning(): boolean {
    return this.#prepared?.planning === true;
  }

  /** Whoever installs the snapshot that is offered needs the log from here on. */
  get neededFrom(): number {
    return this.#prepared === undefined ? Number.MAX_SAFE_INTEGER : this.#prepared.meta.index + 1;
  }

  /** So much of it may be written until then: a large snapshot takes long. 0 for who does not go on by the log. */
  get logBytes(): number {
    return this.#isForFollower ? (this.#prepared?.bytes ?? 0) * LOG_PART : 0;
  }

  /** What is offered is for a follower, who goes on by the log. */
  keepLog(): void {
    this.#isForFollower = true;
  }

  /** Offers a snapshot that ends at `least` or later: where the log begins, or where somebody wants it. */
  create(state: SoundState, least: number, done: StoreDone<SnapshotSender>): void {
    const meta = state.generation.meta;
    if (meta === undefined || this.#waiting.length === WAITING_MAX) {
      const message = meta === undefined ? "there is no checkpoint yet" : "too many wait";
      done({ ok: false, failure: { code: "closed", message } });
      return;
    }
    this.#usedAtMs = this.#nowMs;
    const from =
      this.#holders === 0 && this.#isMostlyDead(state) ? Math.max(least, meta.index) : least;
    if (this.#prepared !== undefined && this.#prepared.meta.index < from) this.#drop();
    if (this.#prepared?.ready === true) {
      done({ ok: true, value: this.#sender(this.#prepared) });
      return;
    }
    this.#waiting.push(done);
    if (this.#prepared === undefined && this.#mending === undefined) {
      this.#prepare(state, NOTHING_DAMAGED);
    }
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    // What follows it in the log goes on a full disk, and to keep what comes after that would only fill it again.
    if (this.#ports.wal.isFull) this.#isForFollower = false;
    const prepared = this.#prepared;
    if (prepared === undefined) return;
    if (!prepared.ready) {
      this.#usedAtMs = nowMs;
      prepared.pump();
      return;
    }
    const isIdle = nowMs - this.#usedAtMs > this.#ports.limits.snapshotIdleMs;
    // The segments that it holds may be all that a full disk can get back.
    const isInTheWay = this.#ports.wal.isFull && this.#holders === 0;
    if ((isIdle || isInTheWay) && this.#readers === 0) this.#drop();
  }

  /** What is offered to a follower is of the newest checkpoint, and most of its bodies have died since. */
  wantsCheckpoint(state: SnapshotState): boolean {
    const isNewest = this.#prepared?.meta.index === state.generation.meta?.index;
    return this.#isForFollower && isNewest && this.#isMostlyDead(state);
  }

  /** Lets go of what is offered. */
  stop(): void {
    this.#drop();
  }

  /** Then a later checkpoint takes its place: who had no room for it may have some for that. */
  #isMostlyDead({ map }: SnapshotState): boolean {
    if (this.#prepared?.ready !== true) return false;
    return map.ledger.allLiveBytes * 2 < this.#prepared.root.list.bodyBytes;
  }

  #prepare(state: SoundState, known: Damaged): void {
    const { partial, blank } = known;
    const parts = { ...state, partial, blank, earlier: this.#earlier };
    this.#earlier = undefined;
    const prepared = new PreparedSnapshot(this.#ports, parts, (result) => {
      if (this.#prepared !== prepared) return;
      if (typeof result === "object" && "damaged" in result) {
        this.#prepared = undefined;
        this.#earlier = prepared;
        this.#mend(state, known, result.damaged);
      } else this.#finished(prepared, result);
    });
    this.#prepared = prepared;
    this.#holders = 0;
    prepared.pump();
  }

  #mend(state: SoundState, known: Damaged, damaged: readonly number[]): void {
    const mending = {};
    this.#mending = mending;
    const mended = new Set([...known.mended, ...damaged]);
    const partial = new Set(known.partial);
    const blank = new Set(known.blank);
    let at = 0;
    let open = 0;
    let isBeginning = false;
    for (const index of damaged) state.map.former.forget(index);
    const goOn = (): void => {
      // What ends before it returns is gone on with by the loop, not by a call as deep as the damage is long.
      if (isBeginning || this.#mending !== mending) return;
      isBeginning = true;
      for (; open < MENDED_AT_ONCE && at < damaged.length; at++) {
        open += 1;
        begin(logIndex(must(damaged[at], "a damaged entry")));
      }
      isBeginning = false;
      if (open > 0) return;
      this.#mending = undefined;
      if (this.#waiting.length > 0) this.#prepare(state, { mended, partial, blank });
    };
    const done = (): void => {
      open -= 1;
      goOn();
    };
    const begin = (index: LogIndex): void => {
      if (known.mended.has(index)) {
        state.mender.isPartlyDamaged(index, (isPartial) => {
          (isPartial ? partial : blank).add(index);
          done();
        });
      } else state.mender.mend(index, done);
    };
    goOn();
  }

  #finished(prepared: PreparedSnapshot, result: "ready" | StoreFailure): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    if (result !== "ready") {
      this.#prepared = undefined;
      for (const done of waiting) done({ ok: false, failure: result });
      this.#failed(result);
      return;
    }
    for (const done of waiting) done({ ok: true, value: this.#sender(prepared) });
  }

  /** Ends the snapshot offered: its readers are told with their next request. */
  #drop(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#prepared?.release();
    this.#earlier?.release();
    this.#earlier = undefined;
    this.#prepared = undefined;
    this.#mending = undefined;
    this.#isForFollower = false;
    for (const done of waiting) done({ ok: false, failure: LET_GO });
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
          done({ ok: false, failure: LET_GO });
          return;
        }
        this.#readPiece(prepared, number, done);
      },
      release: () => {
        if (released) return;
        released = true;
        if (this.#prepared === prepared) this.#holders -= 1;
        this.#usedAtMs = this.#nowMs;
      },
    };
  }

  #readPiece(prepared: PreparedSnapshot, number: number, done: StoreDone<Uint8Array>): void {
    this.#usedAtMs = this.#nowMs;
    this.#readers += 1;
    prepared.readPiece(number, (read) => {
      this.#readers -= 1;
      if (!read.ok && this.#prepared === prepared) {
        if (read.failure.code === "closed") this.#drop();
        else this.#failed(read.failure);
      }
      done(read);
    });
  }
}
