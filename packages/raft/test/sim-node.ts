/**
 * A simulated node for the Raft tests: a `Raft`, an in-memory disk that loses pending writes on a crash, and a driver
 * that follows the contract in src/index.ts.
 */
import {
  assert,
  decodeUtf8,
  encodeUtf8,
  incarnation,
  type LogIndex,
  logIndex,
  monotonic,
  must,
  type NodeId,
  type Prng,
  term,
} from "@kqueuey/base";
import { Raft, type RaftConfig } from "../src/index.ts";
import type { RaftMessage } from "../src/message.ts";
import type { EntriesRequest, ReadState, Ready, SnapshotRequest } from "../src/ready.ts";
import type {
  Entry,
  HardState,
  LogPosition,
  Membership,
  RaftInitial,
  RecordedMatch,
  SnapshotMeta,
  TermRun,
} from "../src/types.ts";

/** A durable checkpoint. It has no state, because the safety checker tracks the applied entries. */
export type Checkpoint = SnapshotMeta;

/** The state that survives a crash. */
export interface Disk {
  hardState: HardState;
  base: LogPosition;
  /** The entries after `base`. */
  entries: Entry[];
  checkpoint: Checkpoint;
  boot: number;
  /** True if the data directory is empty or corrupt. */
  probation: boolean;
}

/** A write that has been submitted but is not yet durable. */
export interface PendingWrite {
  readonly writeId: number;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

/** Observes a node's output. The simulated network and the safety checker implement it. */
export interface NodeObserver {
  onReady(node: SimNode, ready: Ready): void;
  onSend(node: SimNode, message: RaftMessage): void;
  onApply(node: SimNode, entry: Entry): void;
  onRead(node: SimNode, read: ReadState): void;
}

const LOG_START: LogPosition = { index: logIndex(0), term: term(0) };
const EMPTY_MEMBERSHIP: Membership = { members: [], outgoing: [], lastIncarnation: incarnation(0) };

/** Creates the disk of a bootstrapped member or, without a membership, an empty disk that awaits admission. */
export function createDisk(membership: Membership | undefined, boot: number): Disk {
  const first = { index: logIndex(0), membership: membership ?? EMPTY_MEMBERSHIP };
  return {
    hardState: {
      term: term(0),
      vote: 0,
      incarnation: incarnation(membership === undefined ? 0 : 1),
      commit: logIndex(0),
    },
    base: LOG_START,
    entries: [],
    checkpoint: { ...LOG_START, membership: first, recorded: [] },
    boot,
    probation: membership === undefined,
  };
}

export function copyDisk(disk: Disk): Disk {
  return { ...disk, entries: [...disk.entries] };
}

/** Encodes a match vector as entry data, like the replica's time entries. */
export function vectorData(vector: readonly RecordedMatch[]): Uint8Array {
  return encodeUtf8(`V${JSON.stringify(vector)}`);
}

function readVector(entry: Entry): readonly RecordedMatch[] | undefined {
  if (entry.kind !== "commands" || entry.data[0] !== 0x56) return undefined;
  const vector: unknown = JSON.parse(must(decodeUtf8(entry.data), "text").slice(1));
  return vector as readonly RecordedMatch[];
}

function newestVector(disk: Disk): RaftInitial["newestVector"] {
  for (const entry of disk.entries.toReversed()) {
    if (entry.index <= disk.checkpoint.index) return undefined;
    const vector = readVector(entry);
    if (vector !== undefined) return { index: entry.index, vector };
  }
  return undefined;
}

export class SimNode {
  readonly id: NodeId;
  readonly #config: RaftConfig;
  readonly #random: Prng;
  readonly #observer: NodeObserver;
  disk: Disk;
  /** Undefined while the node is down. */
  raft: Raft | undefined;
  pending: PendingWrite[] = [];
  reads: EntriesRequest[] = [];
  snapshotRequests: SnapshotRequest[] = [];
  installing: Checkpoint | undefined;
  /** The log including pending writes, as storage would read it. */
  #log: { base: LogPosition; entries: Entry[] };

  constructor(options: { config: RaftConfig; disk: Disk; random: Prng }, observer: NodeObserver) {
    this.#config = options.config;
    this.id = options.config.id;
    this.#random = options.random;
    this.disk = options.disk;
    this.#observer = observer;
    this.#log = { base: this.disk.base, entries: [...this.disk.entries] };
  }

  get alive(): boolean {
    return this.raft !== undefined;
  }

  get lastIndex(): number {
    return this.#log.base.index + this.#log.entries.length;
  }

  /** Returns the entry at `index`, including pending writes. */
  entryAt(index: number): Entry | undefined {
    return this.#log.entries[index - this.#log.base.index - 1];
  }

  get baseIndex(): number {
    return this.#log.base.index;
  }

  /** Starts the node from its disk, with the newest `tail` entries in memory. */
  start(nowMs: number, tail = this.#random.between(0, 5)): void {
    assert(this.raft === undefined, "started twice");
    const { disk } = this;
    disk.boot += this.#random.between(1, 1_000);
    this.#log = { base: disk.base, entries: [...disk.entries] };
    const { checkpoint } = disk;
    this.raft = new Raft(
      this.#config,
      {
        hardState: disk.hardState,
        base: disk.base,
        termRuns: termRuns(disk.entries),
        lastIndex: logIndex(this.lastIndex),
        tail: tail === 0 ? [] : disk.entries.slice(-tail),
        applied: checkpoint.index,
        membership: checkpoint.membership,
        membershipEntries: disk.entries.filter((entry) => entry.kind === "membership"),
        boot: disk.boot,
        probation: disk.probation,
        recorded: checkpoint.recorded,
        newestVector: newestVector(disk),
        nowMs: monotonic(nowMs),
      },
      this.#random,
    );
    this.process();
  }

  /** Crashes the node. The first `survive` pending writes reach the disk. */
  crash(survive: number): void {
    for (const write of this.pending.slice(0, survive)) this.#store(write);
    this.raft = undefined;
    this.pending = [];
    this.reads = [];
    this.snapshotRequests = [];
    this.installing = undefined;
  }

  /** Returns the match records that are both applied and durable, and therefore survive a crash. */
  appliedRecords(): readonly RecordedMatch[] {
    const { raft, disk } = this;
    if (raft === undefined) return disk.checkpoint.recorded;
    const { applied, durable } = raft.status();
    const upTo = Math.min(applied, durable);
    const entries = disk.entries.filter((entry) => entry.index <= upTo);
    return [...disk.checkpoint.recorded, ...entries.flatMap((entry) => readVector(entry) ?? [])];
  }

  /** Completes the oldest pending write. */
  finishWrite(): void {
    const write = must(this.pending.shift(), "no write is pending");
    this.#store(write);
    this.raft?.persisted(write.writeId);
    for (const entry of write.entries) {
      const vector = readVector(entry);
      if (vector !== undefined) this.raft?.recordMatchVector(entry, vector);
    }
    this.process();
  }

  /** Completes the oldest storage read, limiting it by `entriesMax` instead of `bytesMax`. */
  finishRead(entriesMax: number): void {
    const request = must(this.reads.shift(), "no read is pending");
    if (request.from <= this.#log.base.index) this.raft?.entriesRead(request, "compacted");
    else {
      const upTo = Math.min(request.upTo, request.from + entriesMax - 1, this.lastIndex);
      const entries: Entry[] = [];
      for (let at: number = request.from; at <= upTo; at++) {
        entries.push(must(this.entryAt(at), "entry"));
      }
      if (entries.length > 0) this.raft?.entriesRead(request, entries);
      else this.raft?.entriesRead(request, "compacted");
    }
    this.process();
  }

  /** Takes a durable checkpoint at the applied index, provided that the log is durable up to there. */
  checkpoint(): boolean {
    const { raft, disk } = this;
    if (raft === undefined || this.installing !== undefined) return false;
    const { applied, durable } = raft.status();
    if (applied > durable || applied <= disk.checkpoint.index) return false;
    disk.checkpoint = {
      index: applied,
      term: term(must(this.entryAt(applied), "applied entry").term),
      membership: raft.membershipAt(applied),
      recorded: raft.recordedMatches(),
    };
    return true;
  }

  /** Compacts the log up to `upTo`, which a checkpoint must cover. */
  compact(upTo: LogIndex): void {
    const { raft, disk } = this;
    assert(upTo <= disk.checkpoint.index, "only checkpointed entries may be compacted");
    if (raft === undefined || upTo <= this.#log.base.index) return;
    const base = { index: upTo, term: term(must(this.entryAt(upTo), "entry").term) };
    this.#log = { base, entries: this.#log.entries.slice(upTo - this.#log.base.index) };
    disk.entries = disk.entries.slice(upTo - disk.base.index);
    disk.base = base;
    raft.compact(upTo);
  }

  /** Offers a fully received snapshot. Returns true if its installation starts. */
  beginInstall(checkpoint: Checkpoint): boolean {
    const { raft } = this;
    if (raft === undefined) return false;
    const begun = raft.beginSnapshotInstall(checkpoint);
    if (begun) this.installing = checkpoint;
    this.process();
    return begun;
  }

  finishInstall(ok: boolean): void {
    const checkpoint = must(this.installing, "no installation");
    this.installing = undefined;
    if (ok) {
      // Storage logs the snapshot marker after all earlier writes, so those become durable first.
      const base = { index: checkpoint.index, term: checkpoint.term };
      for (const write of this.pending) this.#store({ ...write, entries: [] });
      const ids = this.pending.map((write) => write.writeId);
      this.pending = [];
      this.#log = { base, entries: [] };
      this.disk.base = base;
      this.disk.entries = [];
      this.disk.checkpoint = checkpoint;
      this.raft?.snapshotInstalled();
      for (const id of ids) this.raft?.persisted(id);
    } else this.raft?.snapshotAborted();
    this.process();
  }

  /** Processes `Ready`s until Raft has no more work. */
  process(): void {
    const { raft } = this;
    while (raft !== undefined && this.raft === raft && raft.hasReady()) {
      this.#perform(raft, raft.ready());
    }
  }

  #perform(raft: Raft, ready: Ready): void {
    if (ready.writeId !== undefined) {
      const { writeId, hardState, entries } = ready;
      this.#observer.onReady(this, ready);
      this.pending.push({ writeId, hardState, entries });
      appendTo(this.#log, entries);
    } else this.#observer.onReady(this, ready);
    for (const message of ready.messages) this.#observer.onSend(this, message);
    if (ready.committed !== undefined) {
      const { from, upTo, entries } = ready.committed;
      for (let at: number = from; at <= upTo; at++) {
        const entry = entries[at - from] ?? must(this.entryAt(at), "committed entry in storage");
        this.#apply(raft, entry);
      }
      raft.applied(upTo);
    }
    for (const read of ready.readStates) this.#observer.onRead(this, read);
    this.reads.push(...ready.readEntries);
    this.snapshotRequests.push(...ready.sendSnapshots);
  }

  #apply(raft: Raft, entry: Entry): void {
    this.#observer.onApply(this, entry);
    const vector = readVector(entry);
    if (vector !== undefined) raft.recordMatchVector(entry, vector);
  }

  #store(write: PendingWrite): void {
    if (write.hardState !== undefined) {
      this.disk.hardState = write.hardState;
      this.disk.probation = write.hardState.incarnation === 0;
    }
    appendTo(this.disk, write.entries);
  }
}

function appendTo(log: { base: LogPosition; entries: Entry[] }, entries: readonly Entry[]): void {
  const first = entries[0];
  if (first === undefined) return;
  const keep = first.index - log.base.index - 1;
  assert(keep >= 0 && keep <= log.entries.length, "a write leaves a gap in the log");
  log.entries.length = keep;
  log.entries.push(...entries);
}

function termRuns(entries: readonly Entry[]): TermRun[] {
  const runs: TermRun[] = [];
  for (const entry of entries) {
    if (runs.at(-1)?.term !== entry.term) runs.push({ from: entry.index, term: entry.term });
  }
  return runs;
}
