/** Test fixtures for transferring snapshots between two nodes with in-memory disks. */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { assert, must, Prng } from "@kqueuey/base";
import { DEFAULT_LIMITS, type GroupDeps } from "../src/api/group-deps.ts";
import type { SnapshotInstaller, SnapshotSender } from "../src/api/snapshot-transfer.ts";
import type { CheckpointMeta } from "../src/api/store-types.ts";
import { decodeBlockTable } from "../src/bodies/body-block.ts";
import type { LoadedGeneration } from "../src/checkpoint/load-generation.ts";
import { Pacer } from "../src/io/pacer.ts";
import type { StoreDone, StoreFailure, StoreResult } from "../src/io/store-result.ts";
import { SnapshotProvider } from "../src/snapshot/snapshot-provider.ts";
import { SnapshotReceiver } from "../src/snapshot/snapshot-receiver.ts";
import type { MemoryDisk } from "../src/testing/memory-disk.ts";
import { TOY_FRAMING } from "../src/testing/toy-machine.ts";
import { CheckpointFixture, GROUP, unitsOf } from "./checkpoint-fixture.ts";
import { openedFixture, type WalFixture } from "./wal-fixture.ts";

export function depsOf(log: WalFixture): GroupDeps {
  return {
    disk: log.disk,
    crc32,
    digest: (bytes) => createHash("md5").update(bytes).digest(),
    wal: log.wal,
    group: GROUP,
    framing: TOY_FRAMING,
    limits: { ...DEFAULT_LIMITS, snapshotIdleMs: 1_000 },
    reserve: { release: (done) => done(false) },
    pacer: new Pacer(10_000_000_000),
    peers: undefined,
    failed: () => undefined,
  };
}

/** Runs a request to completion and returns its result. */
export function resultOf<T>(
  disk: MemoryDisk,
  request: (done: StoreDone<T>) => void,
): StoreResult<T> {
  let response: StoreResult<T> | undefined;
  request((result) => {
    assert(response === undefined, "a request completes once");
    response = result;
  });
  disk.run();
  return must(response, "a result");
}

/** A node that provides snapshots. Corrupt entries stay corrupt unless the test sets `repair`. */
export class Sender {
  readonly state: CheckpointFixture;
  readonly deps: GroupDeps;
  readonly provider: SnapshotProvider;
  readonly failures: StoreFailure[] = [];
  /** The entries whose repair was requested. */
  readonly repairRequests: number[] = [];
  isPartlyCorrupt = false;
  repair: (index: number) => void = () => undefined;
  /** If set, repairs are queued here until the test runs them. */
  held: (() => void)[] | undefined;

  /** Creates units, entries in the WAL and entries in a body segment. `large` adds bytes to span several chunks. */
  constructor(large = 0) {
    const state = new CheckpointFixture({ segmentBytes: 4 * 1024 * 1024, aheadSegments: 1 });
    state.units.set(1, 3_000);
    state.units.set(77, 1 + large);
    for (let entry = 0; entry < 12; entry++) state.write(100 + entry);
    state.moveOut(1, [2, 3, 5]);
    state.write(50 + large);
    state.write(60);
    assert(state.checkpoint().ok, "a checkpoint");
    state.write(70);
    this.state = state;
    this.deps = depsOf(state.log);
    this.provider = new SnapshotProvider(this.deps, (failure) => this.failures.push(failure));
  }

  get disk(): MemoryDisk {
    return this.state.disk;
  }

  /** Requests a snapshot without running the disk. */
  request(done: StoreDone<SnapshotSender>, least = 0): void {
    const { generation, map, source } = this.state;
    const repairer = {
      repair: (index: number, repaired: () => void): void => {
        this.repairRequests.push(index);
        const repair = (): void => {
          this.repair(index);
          repaired();
        };
        if (this.held === undefined) repair();
        else this.held.push(repair);
      },
      isPartlyCorrupt: (_: number, done: (isPartial: boolean) => void): void => {
        done(this.isPartlyCorrupt);
      },
    };
    this.provider.create({ generation, map, source, repairer }, least, done);
  }

  create(least = 0): StoreResult<SnapshotSender> {
    return resultOf(this.disk, (done) => this.request(done, least));
  }

  created(least = 0): SnapshotSender {
    const made = this.create(least);
    assert(made.ok, `the snapshot was not created: ${JSON.stringify(made)}`);
    return made.value;
  }

  read(snapshot: SnapshotSender, number: number): StoreResult<Uint8Array> {
    return resultOf(this.disk, (done) => snapshot.readChunk(number, done));
  }

  /** The state that a receiver must end up with: everything except the entry after the checkpoint. */
  expected(): ReceivedState {
    const { index, units } = this.state.contents();
    const data = [...this.state.data]
      .filter(([entry]) => entry <= (index ?? 0))
      .map(([entry, bytes]) => [entry, sumOf(bytes)] as const);
    return { index, units, data: Object.fromEntries(data) };
  }
}

export interface ReceivedState {
  readonly index: number | undefined;
  readonly units: Record<string, string>;
  /** Length and checksum of the data of each entry with bodies. */
  readonly data: Record<string, string>;
}

/** A node that receives snapshots. */
export class Receiver {
  readonly log: WalFixture;
  readonly installed: LoadedGeneration[] = [];
  readonly failures: StoreFailure[] = [];
  /** What the receiver has reported to the node without failing its store. */
  readonly warnings: StoreFailure[] = [];
  readonly snapshotReceiver: SnapshotReceiver;
  isQuiet = true;
  holdsLast = false;
  /** The index of its own latest checkpoint. */
  covered = 0;
  /** The size of the bodies that a snapshot replaces. */
  bodyBytes = 0;
  generation = 1;
  reserveReleases = 0;
  /** Called when the reserve is released. Returns whether that frees space. */
  onReserveRelease: () => boolean = () => false;

  constructor(log: WalFixture = openedFixture()) {
    this.log = log;
    const release = (done: (isFreed: boolean) => void): void => {
      this.reserveReleases += 1;
      done(this.onReserveRelease());
    };
    const failed = (failure: StoreFailure): void => void this.warnings.push(failure);
    const deps = { ...depsOf(log), reserve: { release }, failed };
    this.snapshotReceiver = new SnapshotReceiver(deps, {
      generationNumber: () => this.generation,
      covered: () => this.covered,
      hasEntry: () => this.holdsLast,
      bodyBytes: () => this.bodyBytes,
      isLogIdle: () => this.isQuiet,
      installed: (loaded) => {
        this.installed.push(loaded);
        this.generation = loaded.generation.number;
      },
      failed: (failure) => this.failures.push(failure),
    });
  }

  get disk(): MemoryDisk {
    return this.log.disk;
  }

  /** Simulates a restart and returns the new receiver. */
  restarted(): Receiver {
    this.log.reopened();
    return new Receiver(this.log);
  }

  begin(manifest: Uint8Array): StoreResult<SnapshotInstaller> {
    return resultOf(this.disk, (done) => this.snapshotReceiver.begin(manifest, done));
  }

  begun(manifest: Uint8Array): SnapshotInstaller {
    const begun = this.begin(manifest);
    assert(begun.ok, `the transfer did not begin: ${JSON.stringify(begun)}`);
    return begun.value;
  }

  accept(
    installer: SnapshotInstaller,
    number: number,
    bytes: Uint8Array,
  ): StoreResult<{ readonly accepted: boolean }> {
    return resultOf(this.disk, (done) => installer.accept(number, bytes, done));
  }

  install(installer: SnapshotInstaller): StoreResult<CheckpointMeta> {
    return resultOf(this.disk, (done) => installer.install(done));
  }

  /** The names in the group's directory. */
  names(): readonly string[] {
    let names: readonly string[] = [];
    this.disk.list("groups/00000", (listed) => {
      if (listed.ok) names = listed.value.map(({ name }) => name);
    });
    this.disk.run();
    return names;
  }

  /** The state that was installed last. */
  state(): ReceivedState {
    const loaded = must(this.installed.at(-1), "a snapshot was installed");
    const { generation, map, source } = loaded;
    const data: Record<string, string> = {};
    for (const { index, location } of map
      .chunkNumbers()
      .flatMap((each) => [...map.bodyEntries(each)])) {
      const read = resultOf<Uint8Array>(this.disk, (done) => source.read(location, done));
      assert(
        read.ok && crc32(read.value) === location.crc,
        `the block of entry ${index} is intact`,
      );
      const table = decodeBlockTable(read.value, crc32);
      assert(
        table !== "corrupt" && "index" in table && table.index === index,
        `the block belongs to entry ${index}`,
      );
      data[index] = sumOf(read.value.subarray(table.tableBytes));
    }
    return { index: generation.meta?.index, units: unitsOf(this.disk, loaded), data };
  }
}

/** Reads all chunks of a snapshot. */
export function chunksOf(sender: Sender, snapshot: SnapshotSender): Uint8Array[] {
  return Array.from({ length: snapshot.chunkCount }, (_, number) => {
    const read = sender.read(snapshot, number);
    assert(read.ok, "a chunk is read");
    return read.value;
  });
}

/** Sends every chunk to the receiver, in random order. */
export function send(
  receiver: Receiver,
  installer: SnapshotInstaller,
  chunks: readonly Uint8Array[],
): void {
  for (const number of new Prng(5).shuffle([...chunks.keys()])) {
    const taken = receiver.accept(installer, number, must(chunks[number], "a chunk"));
    assert(taken.ok && taken.value.accepted, "a chunk is accepted");
  }
  assert(installer.missingCount === 0, "missingCount is 0");
  assert(installer.nextMissing(0) === undefined, "nextMissing finds no chunk");
}

/** Creates a receiver that has every chunk of the snapshot but has not installed it. */
export function receiveAll(
  snapshot: SnapshotSender,
  chunks: readonly Uint8Array[],
): { readonly receiver: Receiver; readonly installer: SnapshotInstaller } {
  const receiver = new Receiver();
  const installer = receiver.begun(snapshot.manifest);
  send(receiver, installer, chunks);
  return { receiver, installer };
}

export function sumOf(bytes: Uint8Array): string {
  return `${bytes.length} ${crc32(bytes)}`;
}
