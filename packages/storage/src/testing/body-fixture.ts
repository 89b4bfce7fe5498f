/**
 * A test fixture that stores entries with message bodies at chosen positions on an in-memory disk. It lets tests
 * exercise reading, repair and compaction without a whole store. A WAL segment here is a plain file of those entries.
 */
import {
  type Crc32,
  equalBytes,
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
  must,
} from "@kqueuey/base";
import type { RepairPeers, RepairRequest, RepairTarget } from "../api/repair-peers.ts";
import type { BodyRef } from "../api/store-types.ts";
import { EntryMap } from "../bodies/entry-map.ts";
import { verifyRead } from "../bodies/range-cache.ts";
import { findRecord } from "../bodies/record-finder.ts";
import { SegmentSource } from "../bodies/segment-source.ts";
import type { DiskError, FileHandle } from "../io/disk.ts";
import type { SegmentPosition, SegmentRange, Wal, WalResult } from "../wal/types.ts";
import { MemoryDisk } from "./memory-disk.ts";
import {
  encodeToyEntry,
  TOY_FRAMING,
  type ToyEntry,
  ToyMachine,
  toyRecordAt,
} from "./toy-machine.ts";

/** The part of the WAL that the body components use. */
type FakeWal = Pick<Wal, "has" | "read" | "pin" | "unpin" | "repair">;

const COMMANDS = 1;

/** An entry map, a segment source and a toy state machine over a fake WAL. */
export class BodyFixture {
  readonly group: GroupId = groupId(3);
  /** The directory of the body segments. */
  readonly folder = "bodies";
  readonly disk: MemoryDisk = new MemoryDisk();
  readonly map: EntryMap = new EntryMap(0);
  readonly machine: ToyMachine = new ToyMachine();
  readonly source: SegmentSource;
  readonly log: FakeWal;
  /** The ranges that were read from the WAL. */
  readonly reads: SegmentRange[] = [];
  /** The repair requests that were sent to peers. */
  readonly repairRequests: RepairRequest[] = [];
  /** The original data of every entry. */
  readonly data: Map<number, Uint8Array> = new Map();
  readonly crc32: Crc32;
  last = 0;
  readonly #files = new Map<number, FileHandle>();

  constructor(crc32: Crc32) {
    this.crc32 = crc32;
    for (const folder of ["wal", this.folder]) this.disk.makeDirectory(folder, () => undefined);
    this.disk.run();
    this.log = {
      has: (segment) => this.#files.has(segment),
      pin: () => undefined,
      unpin: () => undefined,
      read: (range, done) => {
        this.reads.push(range);
        const { position, length } = range;
        this.disk.read(this.#file(range), position, length, (read) => done(toWalResult(read)));
      },
      repair: (location, bytes, done) =>
        this.disk.write(this.#file(location), location.position, [bytes], (written) =>
          done(toWalResult(written)),
        ),
    };
    const { disk, log: wal, group, folder } = this;
    this.source = new SegmentSource({ disk, crc32, wal, group, folder });
  }

  /** Writes the next entry at the given position, with all bodies live, and returns their references. */
  add(
    segment: number,
    position: number,
    bodies: ToyEntry["bodies"] = [body(this.last + 1)],
  ): readonly BodyRef[] {
    const data = encodeToyEntry({ kills: [], bodies }, this.crc32);
    this.last += 1;
    const index = logIndex(this.last);
    this.data.set(index, data);
    this.write(segment, position, data);
    const { length } = data;
    this.map.setLocation(index, {
      segment,
      position,
      length,
      kind: COMMANDS,
      crc: this.crc32(data),
    });
    this.machine.apply(index, data, {
      bodiesAdded: (entry, count) => this.map.addBodies(entry, count),
      bodiesReleased: () => undefined,
    });
    return [...(this.machine.live.get(index) ?? [])].map((offset) => ({ entry: index, offset }));
  }

  /** Writes raw bytes into a WAL segment. */
  write(segment: number, position: number, bytes: Uint8Array): void {
    this.disk.write(this.#open(segment), position, [bytes], () => undefined);
    this.disk.run();
  }

  kill({ entry, offset }: BodyRef): void {
    const offsets = this.machine.live.get(entry);
    if (offsets?.delete(offset) !== true) return;
    if (offsets.size === 0) this.machine.live.delete(entry);
    this.map.releaseBodies(entry, 1);
  }

  /** Returns the original, uncorrupted record. */
  record({ entry, offset }: BodyRef): Uint8Array {
    const data = must(this.data.get(entry), "an entry that was added");
    return toyRecordAt(data, offset, this.crc32);
  }

  /** Flips a bit in the WAL, in the last byte of the record that holds the message. */
  corrupt(ref: BodyRef): void {
    const { segment, position } = must(this.map.locate(ref.entry), "its entry");
    const bytes = this.disk.contents(`wal/${segment}`);
    const data = must(this.data.get(ref.entry), "an entry that was added");
    const start = TOY_FRAMING.batchOffset(data, ref.offset) ?? ref.offset;
    const at = position + start + TOY_FRAMING.recordLength(data, start) - 1;
    bytes[at] = (bytes[at] ?? 0) ^ 4;
  }

  /** Returns, for each body, whether it can be read intact from the location in the map. */
  areIntact(refs: readonly BodyRef[]): boolean[] {
    const deps = { framing: TOY_FRAMING, crc32: this.crc32 };
    return refs.map((ref) => {
      const location = must(this.map.locate(ref.entry), "its entry");
      let isValid = false;
      this.source.read(location, (read) => {
        if (!read.ok) return;
        const found = findRecord(deps, { ref, location }, () =>
          verifyRead(deps, location, read.value),
        );
        isValid = found.kind === "record" && equalBytes(found.record, this.record(ref));
      });
      this.disk.run();
      return isValid;
    });
  }

  /** Returns fake peers that have the data that `has` accepts. They respond asynchronously. */
  peers(has: (target: RepairTarget) => boolean): RepairPeers {
    return {
      serveFrom: () => undefined,
      fetch: (request, done) => {
        this.repairRequests.push(request);
        const { target } = request;
        const data = must(this.data.get(target.entry), "an entry that was added");
        const bytes = target.kind === "entry" ? data : this.record(target);
        this.disk.freeBytes(() => done(has(target) && request.isValid(bytes) ? bytes : undefined));
      },
    };
  }

  /** Moves the start of the log to after `index`. */
  advance(index: LogIndex): void {
    this.map.advanceLog(index);
  }

  #open(segment: number): FileHandle {
    const path = `wal/${segment}`;
    const mode = this.#files.has(segment) ? "write" : "create";
    this.disk.open(path, { mode }, (opened) => {
      if (opened.ok) this.#files.set(segment, opened.value);
    });
    this.disk.run();
    return must(this.#files.get(segment), "an open segment");
  }

  #file({ segment }: SegmentPosition): FileHandle {
    return must(this.#files.get(segment), "a WAL segment");
  }
}

/** Creates a body whose contents depend on `number`. */
export function body(number: number, bytes = 100): Uint8Array {
  return new Uint8Array(bytes).fill(1 + (number % 250));
}

function toWalResult<T>(
  result: { readonly ok: true; readonly value: T } | { readonly ok: false; error: DiskError },
): WalResult<T> {
  if (result.ok) return result;
  return { ok: false, failure: { code: "io", message: result.error.message } };
}
