/**
 * A test fixture for checkpoints on an in-memory disk. Its state consists of keyed byte arrays (checkpoint units) and
 * of log entries with message bodies.
 */
import { crc32 } from "node:zlib";
import { assert, type GroupId, groupId, logIndex, must, term } from "@kqueuey/base";
import type { CheckpointMeta, CheckpointSource, CheckpointUnit } from "../src/api/store-types.ts";
import { encodeBlockTable } from "../src/bodies/body-block.ts";
import { EntryMap } from "../src/bodies/entry-map.ts";
import { bodySegmentRef } from "../src/bodies/segment-ledger.ts";
import { SegmentSource } from "../src/bodies/segment-source.ts";
import { Checkpointer } from "../src/checkpoint/checkpointer.ts";
import { Generation } from "../src/checkpoint/generation.ts";
import {
  type LoadedGeneration,
  loadGeneration,
  loadUnits,
} from "../src/checkpoint/load-generation.ts";
import { encodeFileHeader } from "../src/io/file-header.ts";
import type { StoreFailure, StoreResult } from "../src/io/store-result.ts";
import type { MemoryDisk } from "../src/testing/memory-disk.ts";
import type { WalConfig } from "../src/wal/types.ts";
import { openedFixture, type WalFixture } from "./wal-fixture.ts";

export const GROUP: GroupId = groupId(0);
export const FOLDER = "groups/00000/gen-00000001";

/** A state machine that consists only of units. */
export class Units implements CheckpointSource {
  readonly all: Map<number, Uint8Array> = new Map();
  readonly modes: string[] = [];
  /** The `ok` argument of each `endCheckpoint` call. */
  readonly ended: boolean[] = [];
  readonly #changed = new Set<number>();
  #copied: number[] = [];
  #waiting: CheckpointUnit[] = [];
  #removed: number[] = [];

  set(key: number, length: number, value: number = key): void {
    this.all.set(key, new Uint8Array(length).fill(value));
    this.#changed.add(key);
  }

  remove(key: number): void {
    this.all.delete(key);
    this.#changed.add(key);
  }

  beginCheckpoint(mode: "changed" | "full"): void {
    this.modes.push(mode);
    const keys = new Set([...this.#changed, ...(mode === "full" ? this.all.keys() : [])]);
    this.#changed.clear();
    this.#copied = [...keys];
    this.#removed = this.#copied.filter((key) => !this.all.has(key));
    this.#waiting = this.#copied.flatMap((key) => {
      const bytes = this.all.get(key);
      return bytes === undefined ? [] : [{ key, bytes }];
    });
  }

  nextCheckpointUnits(bytesMax: number): ReturnType<CheckpointSource["nextCheckpointUnits"]> {
    const units: CheckpointUnit[] = [];
    let bytes = 0;
    while (bytes < bytesMax && this.#waiting.length > 0) {
      const unit = must(this.#waiting.shift(), "a unit");
      bytes += unit.bytes.length;
      units.push(unit);
    }
    const done = this.#waiting.length === 0;
    return { units, removed: done ? this.#removed : [], done };
  }

  endCheckpoint(ok: boolean): void {
    this.ended.push(ok);
    if (!ok) for (const key of this.#copied) this.#changed.add(key);
  }
}

/** A checkpoint's contents, in a form that tests can compare. */
export interface Contents {
  readonly index: number | undefined;
  readonly units: Record<string, string>;
  /** For each entry with bodies: its index, segment, position, length and body count. */
  readonly entries: readonly (readonly number[])[];
}

export class CheckpointFixture {
  readonly log: WalFixture;
  readonly units: Units = new Units();
  /** The data of the entries that `write` created. */
  readonly data: Map<number, Uint8Array> = new Map();
  readonly failures: StoreFailure[] = [];
  readonly published: CheckpointMeta[] = [];
  generation: Generation = new Generation({ group: GROUP, number: 1 });
  map: EntryMap = new EntryMap(0);
  source: SegmentSource;
  checkpointer: Checkpointer;
  /** The index up to which the log is durable. */
  durable: number = Number.MAX_SAFE_INTEGER;
  /** False while a read may still need entries that the last checkpoint omitted. */
  mayReleaseDead = true;
  /** The index of the last entry. */
  index = 0;

  constructor(config: Partial<WalConfig> = {}) {
    this.log = openedFixture(config);
    this.disk.makeDirectory(FOLDER, () => undefined);
    this.disk.run();
    const { wal } = this.log;
    this.source = new SegmentSource({ disk: this.disk, crc32, wal, group: GROUP, folder: FOLDER });
    this.checkpointer = this.#checkpointer();
  }

  get disk(): MemoryDisk {
    return this.log.disk;
  }

  /** The files in the generation's directory, with their lengths. */
  files(): Record<string, number> {
    const files: Record<string, number> = {};
    this.disk.list(FOLDER, (listed) => {
      if (listed.ok) for (const { name, bytes } of listed.value) files[name] = bytes;
    });
    this.disk.run();
    return files;
  }

  /** Adds an entry with `count` bodies to the map, located in the first WAL segment, without writing any data. */
  addEntry(index: number, count = 1): void {
    this.map.setLocation(index, {
      segment: 1,
      position: index * 7,
      length: 100,
      kind: 1,
      crc: index,
    });
    this.map.addBodies(index, count);
    this.index = Math.max(this.index, index);
  }

  /** Writes an entry with bodies to the WAL. The log is reset each time, because only the data matters here. */
  write(length: number, value: number = this.index + 1): number {
    const before = { index: logIndex(this.index), term: term(1) };
    const index = this.index + 1;
    const data = new Uint8Array(length).fill(value);
    data[0] = index;
    const entry = { index: logIndex(index), term: term(1), kind: "commands", data } as const;
    const { placements } = this.log.append({ resetTo: before, entries: [entry] }, GROUP);
    const [segment, position, crc] = [
      placements.segment(0),
      placements.position(0),
      placements.crc(0),
    ];
    this.map.setLocation(index, { segment, position, length, kind: 1, crc });
    this.map.addBodies(index, 2);
    this.data.set(index, data);
    this.index = index;
    return index;
  }

  /** Moves entries out of the log into a new body segment. */
  moveOut(number: number, indexes: readonly number[]): void {
    const chunks = [encodeFileHeader({ kind: "bodies", group: GROUP, number }, crc32)];
    let position = 16;
    this.map.advanceLog(this.index);
    for (const index of indexes) {
      const data = must(this.data.get(index), "an entry that was written");
      const table = encodeBlockTable(index, [{ offset: 0, length: data.length }], crc32);
      const length = table.length + data.length;
      const crc = crc32(data, crc32(table));
      const from = must(this.map.locate(index), "the entry's location").segment;
      const segment = bodySegmentRef(number);
      this.map.move(index, from, { segment, position, length, kind: 0, crc, bodies: 2 });
      chunks.push(table, data);
      position += length;
    }
    this.disk.open(this.source.path(number), { mode: "create" }, (opened) => {
      if (opened.ok) this.disk.write(opened.value, 0, chunks, () => undefined);
    });
    this.disk.run();
    this.source.addBodySegment(number, position);
  }

  begin(): { result: StoreResult<CheckpointMeta> | undefined } {
    const begun: { result: StoreResult<CheckpointMeta> | undefined } = { result: undefined };
    this.index += 1;
    const meta = {
      index: logIndex(this.index),
      term: term(2),
      membership: Uint8Array.of(1, 2),
      hardState: undefined,
    };
    this.checkpointer.begin(this.units, meta, (result) => {
      assert(begun.result === undefined, "a checkpoint ends once");
      begun.result = result;
    });
    return begun;
  }

  /** Pumps the checkpointer until it has finished or is blocked. */
  work(bytesMax = 10_000): void {
    for (let step = 0; step < 300 && this.checkpointer.running; step++) {
      let pumped = 0;
      while (this.checkpointer.pump(bytesMax))
        assert(pumped++ < 1_000, "pump eventually returns false");
      this.disk.run();
    }
  }

  checkpoint(): StoreResult<CheckpointMeta> {
    const begun = this.begin();
    this.work();
    return must(begun.result, "the checkpoint ended");
  }

  /** Loads the generation from disk, as a restart does. */
  load(receiving = false): StoreResult<LoadedGeneration> {
    let loaded: StoreResult<LoadedGeneration> | undefined;
    const deps = { disk: this.disk, crc32, wal: this.log.wal, group: GROUP };
    loadGeneration(deps, { number: 1, receiving }, (result) => {
      assert(loaded === undefined, "a generation is loaded once");
      loaded = result;
    });
    this.disk.run();
    return must(loaded, "a result");
  }

  loaded(): LoadedGeneration {
    const result = this.load();
    assert(result.ok, `not loaded: ${JSON.stringify(result)}`);
    return result.value;
  }

  /** Simulates a restart by continuing from the state on disk. */
  restart(): void {
    const { generation, map, source } = this.loaded();
    this.generation = generation;
    this.map = map;
    this.source = source;
    this.checkpointer = this.#checkpointer();
  }

  /** The contents of the checkpoint on disk. */
  contents(): Contents {
    const { generation, map } = this.loaded();
    const units: Record<string, string> = {};
    const from = { generation, kind: "machine", table: generation.machineUnits } as const;
    const take = ({ key, bytes }: CheckpointUnit): undefined => {
      units[key] = describeBytes(bytes);
    };
    loadUnits({ disk: this.disk, crc32 }, from, take, (failure) =>
      assert(failure === undefined, "units"),
    );
    this.disk.run();
    return { index: generation.meta?.index, units, entries: entriesOf(map) };
  }

  /** The contents that a checkpoint would have if it started now. */
  expected(): Contents {
    const units = [...this.units.all].map(([key, bytes]) => [key, describeBytes(bytes)] as const);
    return { index: this.index, units: Object.fromEntries(units), entries: entriesOf(this.map) };
  }

  #checkpointer(): Checkpointer {
    return new Checkpointer({
      disk: this.disk,
      crc32,
      reserve: { release: (done) => done(false) },
      generation: this.generation,
      map: this.map,
      durableIndex: () => logIndex(this.durable),
      bodySegments: () => this.source.bodySegments(),
      published: (meta) => this.published.push(meta),
      lastRead: () => 5,
      mayReleaseDead: (number) => this.mayReleaseDead || number < 5,
      failed: (failure) => this.failures.push(failure),
    });
  }
}

/** Reads the units of a loaded generation. */
export function unitsOf(
  disk: MemoryDisk,
  { generation }: LoadedGeneration,
): Record<string, string> {
  const units: Record<string, string> = {};
  const from = { generation, kind: "machine", table: generation.machineUnits } as const;
  const take = ({ key, bytes }: CheckpointUnit): undefined => {
    units[key] = describeBytes(bytes);
  };
  loadUnits({ disk, crc32 }, from, take, (failure) => assert(failure === undefined, "units"));
  disk.run();
  return units;
}

function describeBytes(bytes: Uint8Array): string {
  return `${bytes.length} ${crc32(bytes)}`;
}

function entriesOf(map: EntryMap): (readonly number[])[] {
  return map
    .chunkNumbers()
    .flatMap((number) =>
      [...map.bodyEntries(number)].map(({ index, location, total }) => [
        index,
        location.segment,
        location.position,
        location.length,
        total,
      ]),
    );
}
