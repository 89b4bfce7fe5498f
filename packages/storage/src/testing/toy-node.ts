/**
 * A test fixture that runs a node's storage on an in-memory disk with the toy state machine. Entries are applied as
 * soon as they are durable, and every method runs the disk until its work is complete.
 */
import {
  assert,
  type Crc32,
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
  monotonic,
  must,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import type { Entry, EntryKind } from "@kqueuey/raft";
import type { GroupStore } from "../api/group-store.ts";
import type { BodyRef, CheckpointMeta } from "../api/store-types.ts";
import type { StoreFailure, StoreResult } from "../io/store-result.ts";
import {
  type NodeStorage,
  type NodeStorageConfig,
  type OpenNodeResult,
  openNodeStorage,
} from "../node/node-storage.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { encodeToyEntry, TOY_FRAMING, ToyMachine } from "./toy-machine.ts";

const SEGMENT_BYTES = 64 * 1024;
const TICK_MS = 50;

/** A single node with one group, driven synchronously by a test. */
export class ToyNode {
  readonly group: GroupId = groupId(0);
  readonly disk: MemoryDisk = new MemoryDisk();
  readonly failures: StoreFailure[] = [];
  machine: ToyMachine = new ToyMachine();
  storage: NodeStorage | undefined;
  nowMs = 0;
  /** The term of entries that are appended from now on. */
  term = 1;
  readonly #crc32: Crc32;
  readonly #config: Partial<NodeStorageConfig>;
  #starts = 0;

  constructor(crc32: Crc32, config: Partial<NodeStorageConfig> = {}) {
    this.#crc32 = crc32;
    this.#config = config;
  }

  get store(): GroupStore {
    return must(this.storage, "the node is running").group(this.group);
  }

  /** Simulates a crash and reopens the directory. The disk runs at most `steps` requests. */
  open(steps: number = Number.MAX_SAFE_INTEGER): OpenNodeResult | undefined {
    this.disk.crash();
    this.storage = undefined;
    this.#starts += 1;
    const { disk, group } = this;
    const { limits, ...config } = this.#config;
    const results: OpenNodeResult[] = [];
    openNodeStorage(
      {
        clusterId: new Uint8Array(16).fill(1),
        nodeId: nodeId(1),
        groups: [group],
        framing: TOY_FRAMING,
        wal: { segmentBytes: SEGMENT_BYTES, aheadSegments: 1, groupBytesMax: 16 * 1024 },
        limits: { reserveBytes: 0, sparseObservationMs: 0, ...limits },
        onFailure: (failure) => this.failures.push(failure),
        ...config,
      },
      {
        disk,
        crc32: this.#crc32,
        digest: (bytes) => bytes.slice(0, 16),
        random: new Prng(this.#starts),
      },
      (opened) => results.push(opened),
    );
    for (let step = 0; step < steps && disk.step(); step++);
    const [result] = results;
    if (result?.ok === true) this.storage = result.storage;
    return result;
  }

  /** Opens the directory and replays the log into a new state machine. */
  start(): void {
    const opened = this.open();
    assert(opened?.ok === true, "the store opens");
    this.restore();
  }

  restore(): void {
    const { store } = this;
    this.machine = new ToyMachine();
    if (store.latestCheckpoint() !== undefined) {
      const loaded = this.call<CheckpointMeta>((done) =>
        store.loadCheckpoint((unit) => this.machine.loadUnit(unit), done),
      );
      assert(loaded.ok, "the checkpoint loads");
    }
    for (const [entry, offsets] of this.machine.live) store.setLive(logIndex(entry), offsets.size);
    store.finishRestore(this.machine);
    const { lastIndex } = store.stats();
    while (this.machine.appliedIndex < lastIndex) {
      const from = logIndex(this.machine.appliedIndex + 1);
      for (const entry of this.entries(from, lastIndex)) this.#apply(entry);
    }
  }

  /** Appends an entry that adds `bodies` and releases `kills`, and returns the references of the new bodies. */
  add(bodies: readonly Uint8Array[], kills: readonly BodyRef[] = []): readonly BodyRef[] {
    const data = encodeToyEntry({ kills, bodies }, this.#crc32);
    const entry = this.append("commands", data);
    return must(TOY_FRAMING.records(data), "records").map((offset) => ({ entry, offset }));
  }

  append(kind: EntryKind, data: Uint8Array): LogIndex {
    const index = logIndex(this.store.stats().lastIndex + 1);
    const entry = { index, term: term(this.term), kind, data };
    const appended = this.call((done) =>
      this.store.append({ hardState: undefined, entries: [entry] }, done),
    );
    assert(appended.ok, "an entry is appended");
    this.#apply(entry);
    return index;
  }

  entries(from: number, upTo: number): readonly Entry[] {
    const range = { from: logIndex(from), upTo: logIndex(upTo), bytesMax: 1024 * 1024 };
    const read = this.call<readonly Entry[] | "compacted">((done) =>
      this.store.readEntries(range, done),
    );
    assert(read.ok && read.value !== "compacted", "entries are read");
    return read.value;
  }

  /** Takes a checkpoint and waits for it to finish. */
  checkpoint(): void {
    const index = logIndex(this.machine.appliedIndex);
    const last = must(this.entries(index, index)[0], "the applied entry");
    const meta = { index, term: last.term, membership: Uint8Array.of(7) };
    const results: StoreResult<CheckpointMeta>[] = [];
    const isBegun = this.store.checkpoint(this.machine, meta, (result) => results.push(result));
    assert(isBegun, "a checkpoint begins");
    while (this.store.stats().checkpointRunning) this.run(TICK_MS);
    assert(results[0]?.ok === true, "the checkpoint succeeds");
  }

  /** Advances time by `ms`, ticking the storage. */
  run(ms: number): void {
    const end = this.nowMs + ms;
    while (this.nowMs < end) {
      this.nowMs += TICK_MS;
      this.storage?.tick(monotonic(this.nowMs));
      this.disk.run();
    }
  }

  call<T>(request: (done: (result: StoreResult<T>) => void) => void): StoreResult<T> {
    const responses: StoreResult<T>[] = [];
    request((response) => responses.push(response));
    this.disk.run();
    assert(responses.length === 1, "the request completes exactly once");
    return must(responses[0], "a result");
  }

  /** Lists the names in a directory. */
  names(folder: string): string[] {
    let names: string[] = [];
    this.disk.list(folder, (listed) => {
      if (listed.ok) names = listed.value.map(({ name }) => name);
    });
    this.disk.run();
    return names;
  }

  #apply({ kind, index, data }: Entry): void {
    this.machine.apply(index, kind === "commands" ? data : new Uint8Array(0), this.store);
  }
}
