/**
 * Runs one node's store (its Raft log, checkpoints and message bodies) under virtual time with a toy state machine, and
 * checks it against a model after every restart. Everything reported as durable must be present, the state must match
 * the log, and every body that is still referenced must be readable and intact.
 */
import { crc32 } from "node:zlib";
import {
  assert,
  equalBytes,
  type GroupId,
  groupId,
  incarnation,
  type LogIndex,
  logIndex,
  type MonotonicMs,
  monotonic,
  must,
  nodeId,
  type Prng,
  term,
} from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import {
  type BodyRef,
  type CheckpointMeta,
  type Disk,
  type GroupStore,
  type NodeStorage,
  type OpenNodeResult,
  openNodeStorage,
  type RepairPeers,
  type StoreFailure,
  type StoreResult,
} from "@kqueuey/storage";
import {
  encodeToyEntry,
  TOY_FRAMING,
  ToyMachine,
  toyBodies,
  toyRecordAt,
} from "@kqueuey/storage/testing";
import { digest16 } from "../../src/digests.ts";
import { type CrashKind, SimulatedDisk } from "../../src/disk/disk.ts";
import { World } from "../../src/world.ts";

/** The store's only Raft group. */
export const GROUP: GroupId = groupId(0);
const CLUSTER = new Uint8Array(16).fill(7);
/** The virtual time after which a wait fails. */
const TIMEOUT_MS = 60_000;

/** The size limits and the environment of the store under test. */
export interface HarnessOptions {
  readonly segmentBytes?: number;
  readonly bodySegmentBytes?: number;
  readonly cacheBytesMax?: number;
  /** Wraps the store's disk, to plant a fault. */
  readonly wrapDisk?: (disk: Disk) => Disk;
  /** Whether there are peers that can repair anything that was ever durable on this node. */
  readonly hasPeers?: boolean;
  /** Whether the peers have compacted every entry, so that they can supply only single messages. */
  readonly havePeersCompacted?: boolean;
  /** Whether some of the records are batch records. */
  readonly hasBatches?: boolean;
  /** Compares the data of an entry with the model's. By default, they must be equal. */
  readonly matchesEntry?: (actual: Uint8Array, expected: Uint8Array) => boolean;
}

/** Runs random operations and crashes, asserting the store's guarantees throughout, and ends with a full check. */
export function runRandomly(harness: StoreHarness, steps: number): void {
  const { random } = harness;
  harness.start();
  const bodyBytesMax = random.pick([60, 800, 6000]);
  const kills = random.pick([1, 3, 6]);
  for (let step = 0; step < steps; step++) {
    const draw = random.between(1, 100);
    if (draw <= 45) harness.append(random.between(1, 5), { bodyBytesMax, kills });
    else if (draw <= 65) harness.apply(random.between(1, 20));
    else if (draw <= 75) harness.run(random.between(10, 300));
    else if (draw <= 82) harness.checkpoint();
    else if (draw <= 90) harness.checkBodies(20);
    else if (draw <= 94) harness.checkEntries(random.between(1, harness.last + 1));
    else if (draw <= 96) harness.overwrite();
    else if (draw <= 98) harness.store.pump(1024);
    else {
      harness.crash(random.pick(["power", "process"]));
      harness.start();
    }
    assert(harness.failure === undefined, text(harness.failure));
  }
  harness.settle();
  harness.checkBodies();
  harness.crash("power");
  harness.start();
  harness.checkBodies();
}

/** Drives one node's store and keeps the model of its log. */
export class StoreHarness {
  readonly world = new World();
  readonly disk: SimulatedDisk;
  readonly random: Prng;
  readonly #options: HarnessOptions;
  /** The model's log: every appended entry that was not truncated, by index. */
  readonly entries = new Map<number, Entry>();
  /** Every entry ever appended, keyed by `index:term`, because a truncated entry may reappear after a crash. */
  readonly everAppended = new Map<string, Entry>();
  last = 0;
  /** The highest index that was reported durable. */
  durable = 0;
  lastTerm = 1;
  machine = new ToyMachine();
  storage: NodeStorage | undefined;
  failure: StoreFailure | undefined;
  checkpoints = 0;
  restarts = 0;
  /** The number of repair requests made to peers. */
  repairRequests = 0;
  /** The peak number of body segments, which shows whether compaction ran. */
  bodySegmentsPeak = 0;

  constructor(random: Prng, options: HarnessOptions = {}) {
    this.random = random;
    this.#options = options;
    this.disk = new SimulatedDisk({
      schedule: (delayMs, task) => this.world.schedule(delayMs, task),
      random: random.fork(),
    });
  }

  get store(): GroupStore {
    return must(this.storage, "a running node").group(GROUP);
  }

  get now(): MonotonicMs {
    return monotonic(this.world.nowMs);
  }

  /** Opens the node's storage without restoring the state. */
  open(): OpenNodeResult {
    const started = this.disk.start();
    const disk = this.#options.wrapDisk?.(started) ?? started;
    const random = this.random.fork();
    let result: OpenNodeResult | undefined;
    this.failure = undefined;
    openNodeStorage(
      {
        clusterId: CLUSTER,
        nodeId: nodeId(1),
        groups: [GROUP],
        framing: TOY_FRAMING,
        limits: {
          cacheBytesMax: this.#options.cacheBytesMax ?? 16 * 1024,
          bodySegmentBytes: this.#options.bodySegmentBytes ?? 64 * 1024,
          reserveBytes: 64 * 1024,
          retainedBytesMax: 128 * 1024,
          sparseObservationMs: 0,
        },
        wal: {
          segmentBytes: this.#options.segmentBytes ?? 64 * 1024,
          groupBytesMax: 16 * 1024,
        },
        ...(this.#options.hasPeers === true ? { repairPeers: () => this.#repairPeers() } : {}),
        onFailure: (failure) => {
          if (failure.code !== "no-space") this.failure ??= failure;
        },
      },
      { disk, crc32, digest: digest16, random },
      (opened) => {
        result = opened;
      },
    );
    this.#wait(() => result !== undefined, "the store to open");
    const opened = must(result, "the result of opening the store");
    if (opened.ok) this.storage = opened.storage;
    return opened;
  }

  /** Opens the node's storage and restores the state machine. */
  start(): void {
    const opened = this.open();
    assert(opened.ok, `the store must open: ${JSON.stringify(opened)}`);
    assert(this.store.recovered.corruption === undefined, text(this.store.recovered.corruption));
    this.#checkRecovered();
    this.restore();
  }

  /** Loads the checkpoint, checks it against the model and replays the log. */
  restore(): void {
    const { store } = this;
    this.machine = new ToyMachine();
    const meta = store.latestCheckpoint();
    if (meta !== undefined) {
      const machine = this.machine;
      const loaded = this.call<CheckpointMeta>((done) =>
        store.loadCheckpoint((unit) => machine.loadUnit(unit), done),
      );
      assert(loaded.ok, `the checkpoint must load: ${text(loaded)}`);
      assert(
        machine.appliedIndex === meta.index,
        "the checkpoint's state must be at its declared index",
      );
    }
    this.#checkState(this.machine);
    for (const [entry, offsets] of this.machine.live) store.setLive(logIndex(entry), offsets.size);
    store.finishRestore(this.machine);
    while (this.machine.appliedIndex < store.stats().lastIndex) this.#applyFromStore();
    this.#checkState(this.machine);
  }

  /** Resets the model, as a node does after its state was found corrupt. */
  resetModel(): void {
    this.entries.clear();
    this.everAppended.clear();
    this.last = 0;
    this.durable = 0;
  }

  /** Copies another node's model up to `index`, after that node's snapshot was installed. */
  adoptModel(other: StoreHarness, index: number): void {
    this.resetModel();
    for (let at = 1; at <= index; at++) {
      const entry = must(other.entries.get(at), "an entry of the other node's model");
      this.entries.set(at, entry);
      this.everAppended.set(`${at}:${entry.term}`, entry);
    }
    this.last = index;
    this.durable = index;
    this.lastTerm = Math.max(this.lastTerm, other.lastTerm) + 1;
  }

  crash(kind: CrashKind): void {
    this.disk.crash(kind);
    this.storage = undefined;
    this.restarts += 1;
  }

  /**
   * Appends entries without waiting for them to be durable. Each entry adds random bodies and removes up to `kills`
   * live ones.
   */
  append(count: number, options: { readonly bodyBytesMax: number; readonly kills: number }): void {
    const entries: Entry[] = [];
    for (let at = 0; at < count; at++) entries.push(this.#makeEntry(options));
    const hardState = {
      term: term(this.lastTerm),
      vote: nodeId(1),
      incarnation: incarnation(1),
      commit: logIndex(0),
    };
    const storage = this.storage;
    this.store.append({ hardState, entries }, (result) => {
      if (storage !== this.storage || !result.ok) return;
      const { index, term: ofTerm } = result.value;
      // The same index and term identify the same entry. A different term means that the entry was truncated meanwhile.
      if (this.entries.get(index)?.term === ofTerm) this.durable = Math.max(this.durable, index);
    });
  }

  /** Applies up to `limit` durable entries. */
  apply(limit: number, committed: number = this.durable): void {
    const upTo = Math.min(committed, this.machine.appliedIndex + limit);
    while (this.machine.appliedIndex < upTo) {
      const index = logIndex(this.machine.appliedIndex + 1);
      const entry = must(this.entries.get(index), "a durable entry");
      this.machine.apply(index, entry.data, this.store);
    }
  }

  /** Replaces the entries that are not yet durable with entries of a new term. */
  overwrite(): void {
    const from = Math.max(this.durable, this.machine.appliedIndex) + 1;
    if (from > this.last) return;
    for (let index = from; index <= this.last; index++) this.entries.delete(index);
    this.last = from - 1;
    this.lastTerm += 1;
    this.append(this.random.between(1, 3), { bodyBytesMax: 200, kills: 1 });
  }

  /** Starts a checkpoint unless one is running. */
  checkpoint(): boolean {
    const index = logIndex(this.machine.appliedIndex);
    if (index === 0) return false;
    const entry = must(this.entries.get(index), "an applied entry");
    const membership = Uint8Array.of(1, 2, 3);
    return this.store.checkpoint(this.machine, { index, term: entry.term, membership }, (r) => {
      if (r.ok) this.checkpoints += 1;
    });
  }

  /** Advances time, running the store's timers and background work as its replica would. */
  run(durationMs: number): void {
    const end = this.world.nowMs + durationMs;
    while (this.world.nowMs < end) {
      this.world.runFor(10);
      this.storage?.tick(this.now);
      while (this.storage !== undefined && this.store.pump(16 * 1024));
      const { bodySegments } = this.store.stats();
      this.bodySegmentsPeak = Math.max(this.bodySegmentsPeak, bodySegments);
    }
  }

  /** Runs until every appended entry is durable and applied. */
  settle(): void {
    this.#wait(() => this.durable === this.last, "the appends to become durable");
    this.apply(Number.MAX_SAFE_INTEGER);
  }

  /** Takes a checkpoint and waits until it has finished. */
  finishCheckpoint(): void {
    this.#wait(() => !this.store.stats().checkpointRunning, "the previous checkpoint to finish");
    const before = this.checkpoints;
    this.#wait(() => this.checkpoint(), "a checkpoint to start");
    this.#wait(() => this.checkpoints > before, "the checkpoint to complete");
    this.#wait(() => !this.store.stats().checkpointRunning, "the checkpoint to clean up");
  }

  /** Reads all live bodies, or `limit` random ones, and compares them with the model. */
  checkBodies(limit?: number): void {
    const refs = this.machine.refs();
    this.compareBodies(limit === undefined ? refs : this.random.shuffle(refs).slice(0, limit));
  }

  /** Reads the given bodies, and compares them with the model. */
  compareBodies(refs: readonly BodyRef[]): void {
    for (let at = 0; at < refs.length; at += 100) {
      const some = refs.slice(at, at + 100);
      const read = this.call<readonly Uint8Array[]>((done) =>
        this.store.readBodies(joinRows(some), done),
      );
      assert(read.ok, `reading the bodies must succeed: ${text(read)}`);
      const bodies = read.value.flatMap(toyBodies);
      assert(bodies.length === some.length, "a read must return one body for each message");
      some.forEach((ref, index) => {
        const body = must(bodies[index], "a body");
        assert(
          equalBytes(body, this.#bodyOf(ref)),
          `body ${ref.entry}:${ref.offset} must match the one that was sent`,
        );
      });
    }
  }

  /** Reads entries as a follower's catch-up would, and compares them with the model. */
  checkEntries(from: number): void {
    const first = Math.max(from, this.store.firstIndex());
    if (first > this.last) return;
    const range = { from: logIndex(first), upTo: logIndex(this.last), bytesMax: 8 * 1024 };
    const read = this.call<readonly Entry[] | "compacted">((done) =>
      this.store.readEntries(range, done),
    );
    assert(
      read.ok && read.value !== "compacted",
      `reading the entries must succeed: ${text(read)}`,
    );
    assert(read.value.length > 0, "at least one entry must be read");
    for (const entry of read.value) this.#compare(entry);
  }

  /** Runs a request to completion. */
  call<T>(request: (done: (result: StoreResult<T>) => void) => void): StoreResult<T> {
    let result: StoreResult<T> | undefined;
    request((completion) => {
      result = completion;
    });
    this.#wait(() => result !== undefined, "a request to complete");
    return must(result, "a result");
  }

  #repairPeers(): RepairPeers {
    return {
      serveFrom: () => undefined,
      fetch: ({ target, isValid }, done) => {
        this.repairRequests += 1;
        const entry = this.entries.get(target.entry);
        const whole = this.#options.havePeersCompacted === true ? undefined : entry?.data;
        const bytes =
          target.kind === "body" ? entry && toyRecordAt(entry.data, target.offset, crc32) : whole;
        const isAvailable = bytes !== undefined && isValid(bytes);
        this.world.schedule(1, () => done(isAvailable ? bytes : undefined));
      },
    };
  }

  #wait(condition: () => boolean, what: string): void {
    const end = this.world.nowMs + TIMEOUT_MS;
    while (!condition()) {
      assert(this.world.nowMs < end, `timed out waiting for ${what}; ${text(this.failure)}`);
      this.world.runFor(1);
      this.storage?.tick(this.now);
      if (this.storage !== undefined) this.store.pump(64 * 1024);
    }
  }

  #applyFromStore(): void {
    const from = logIndex(this.machine.appliedIndex + 1);
    const range = { from, upTo: this.store.stats().lastIndex, bytesMax: 32 * 1024 };
    const read = this.call<readonly Entry[] | "compacted">((done) =>
      this.store.readEntries(range, done),
    );
    assert(read.ok, `reading the log must succeed: ${text(read)}`);
    assert(read.value !== "compacted", "the log must continue after the checkpoint");
    for (const entry of read.value) {
      this.#compare(entry);
      this.machine.apply(entry.index, entry.data, this.store);
    }
  }

  #compare(entry: Entry): void {
    const expected = must(this.entries.get(entry.index), `entry ${entry.index} of the model`);
    assert(entry.term === expected.term, `entry ${entry.index} must have the model's term`);
    assert(entry.kind === expected.kind, `entry ${entry.index} must have the model's kind`);
    assert(
      (this.#options.matchesEntry ?? equalBytes)(entry.data, expected.data),
      `entry ${entry.index} must have the model's data`,
    );
  }

  /** Checks that every durable entry was recovered. Beyond those, any entry that was ever appended may be present. */
  #checkRecovered(): void {
    const { recovered } = this.store;
    assert(recovered.last.index >= this.durable, "no durable entry may be lost");
    for (let index = this.durable + 1; index <= this.last; index++) this.entries.delete(index);
    for (const [at, run] of recovered.termRuns.entries()) {
      const next = recovered.termRuns[at + 1]?.from ?? recovered.last.index + 1;
      for (let index = run.from; index < next; index++) this.#adopt(index, run.term);
    }
    this.last = recovered.last.index;
    this.durable = this.last;
    const meta = recovered.checkpoint;
    assert(
      meta === undefined || meta.index <= this.last,
      "the checkpoint must not be ahead of the log",
    );
    if (this.last > 0) {
      assert(recovered.hardState !== undefined, "the hard state must be recovered");
    }
  }

  #adopt(index: LogIndex, ofTerm: number): void {
    const entry = this.everAppended.get(`${index}:${ofTerm}`);
    assert(entry !== undefined, "a recovered entry must have been appended");
    const known = this.entries.get(index);
    assert(known === undefined || known.term === ofTerm, "a durable entry must keep its term");
    this.entries.set(index, entry);
  }

  #bodyOf(ref: BodyRef): Uint8Array {
    const { data } = must(this.entries.get(ref.entry), "an entry of the model");
    return toyRecordAt(data, ref.offset, crc32).subarray(TOY_FRAMING.prefixBytes);
  }

  /** Checks that the state machine equals the result of applying the model's log up to its index. */
  #checkState(machine: ToyMachine): void {
    const model = new ToyMachine();
    const noopSink = { bodiesAdded: () => undefined, bodiesReleased: () => undefined };
    for (let index = 1; index <= machine.appliedIndex; index++) {
      const entry = must(this.entries.get(index), "an entry of the model");
      model.apply(logIndex(index), entry.data, noopSink);
    }
    assert(
      JSON.stringify(machine.refs()) === JSON.stringify(model.refs()),
      "the state must match the log",
    );
  }

  #makeEntry(options: { readonly bodyBytesMax: number; readonly kills: number }): Entry {
    const index: LogIndex = logIndex(this.last + 1);
    const kills: BodyRef[] = [];
    const alive = this.machine.refs();
    for (let at = 0; at < options.kills && alive.length > 0; at++)
      kills.push(this.random.pick(alive));
    const bodies: (Uint8Array | Uint8Array[])[] = [];
    const count = this.random.between(0, 4);
    for (let at = 0; at < count; at++) bodies.push(this.#makeBodyOrBatch(options.bodyBytesMax));
    const noop = this.random.chance(1, 10);
    const data = noop ? new Uint8Array(0) : encodeToyEntry({ kills, bodies }, crc32);
    this.last = index;
    const entry: Entry = {
      term: term(this.lastTerm),
      index,
      kind: noop ? "noop" : "commands",
      data,
    };
    this.entries.set(index, entry);
    this.everAppended.set(`${index}:${entry.term}`, entry);
    return entry;
  }

  #makeBodyOrBatch(bytesMax: number): Uint8Array | Uint8Array[] {
    if (this.#options.hasBatches !== true || this.random.chance(1, 2))
      return this.#makeBody(bytesMax);
    const length = this.random.between(1, 6);
    const eachMax = this.random.pick([2, Math.ceil(bytesMax / length)]);
    return Array.from({ length }, () => this.#makeBody(eachMax));
  }

  #makeBody(bytesMax: number): Uint8Array {
    const body = new Uint8Array(this.random.between(1, bytesMax));
    for (let at = 0; at < body.length; at += 7) body[at] = this.random.between(0, 255);
    return body;
  }
}

/** Joins the references to consecutive rows, as a receive does. */
function joinRows(refs: readonly BodyRef[]): BodyRef[] {
  const joined: (BodyRef & { count: number })[] = [];
  for (const { entry, offset } of refs) {
    const last = joined.at(-1);
    if (last?.entry === entry && last.offset + last.count * TOY_FRAMING.rowBytes === offset)
      last.count += 1;
    else joined.push({ entry, offset, count: 1 });
  }
  return joined;
}

function text(value: unknown): string {
  return JSON.stringify(value) ?? "nothing";
}
