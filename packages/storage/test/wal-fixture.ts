/** A test fixture for a WAL on an in-memory disk. */
import { crc32 } from "node:zlib";
import {
  assert,
  type GroupId,
  groupId,
  type LogIndex,
  logIndex,
  monotonic,
  must,
  Prng,
  term,
} from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import { MemoryDisk } from "../src/testing/memory-disk.ts";
import { BLOCK_BYTES } from "../src/wal/format.ts";
import { openWal } from "../src/wal/open.ts";
import type {
  OpenWalResult,
  Wal,
  WalAppend,
  WalAppended,
  WalConfig,
  WalFailure,
  WalResult,
} from "../src/wal/types.ts";

export const GROUP: GroupId = groupId(3);
export const SEGMENT_BYTES = 64 * 1024;

/** Creates `count` entries in term `at`, starting at index `first`, with `bytes` bytes of data each. */
export function entries(first: number, count: number, bytes = 100, at = 1): readonly Entry[] {
  return Array.from({ length: count }, (_, i) => ({
    index: logIndex(first + i),
    term: term(at),
    kind: "commands" as const,
    data: new Uint8Array(bytes).fill(first + i),
  }));
}

export class WalFixture {
  readonly disk: MemoryDisk = new MemoryDisk();
  readonly config: Partial<WalConfig>;
  readonly failures: WalFailure[] = [];
  #wal: Wal | undefined;

  constructor(config: Partial<WalConfig> = {}) {
    this.config = { segmentBytes: SEGMENT_BYTES, aheadSegments: 2, preallocateAfter: 0, ...config };
  }

  get wal(): Wal {
    return must(this.#wal, "the WAL is open");
  }

  open(config: Partial<WalConfig> = {}): OpenWalResult {
    let opened: OpenWalResult | undefined;
    const deps = {
      disk: this.disk,
      crc32: (bytes: Uint8Array, seed = 0) => crc32(bytes, seed),
      random: new Prng(7),
      failed: (failure: WalFailure) => this.failures.push(failure),
    };
    openWal(deps, { ...this.config, ...config }, (result) => {
      assert(opened === undefined, "openWal completes once");
      opened = result;
    });
    this.disk.run();
    const result = must(opened, "a result");
    this.#wal = result.kind === "open" ? result.wal : undefined;
    return result;
  }

  opened(config: Partial<WalConfig> = {}): Extract<OpenWalResult, { kind: "open" }> {
    const result = this.open(config);
    assert(result.kind === "open", `not opened: ${result.kind}`);
    return result;
  }

  /** Simulates a process crash, which loses no written data, and reopens the WAL. */
  reopened(config: Partial<WalConfig> = {}): Extract<OpenWalResult, { kind: "open" }> {
    this.disk.crash();
    return this.opened(config);
  }

  /** Starts an append without running the disk. The result is filled in later. */
  begin(
    request: WalAppend,
    group: GroupId = GROUP,
  ): { result: WalResult<WalAppended> | undefined } {
    const pending: { result: WalResult<WalAppended> | undefined } = { result: undefined };
    const admission = this.wal.append(group, request, (result) => {
      pending.result = result;
    });
    assert(admission === "accepted", `an append was not accepted: ${admission}`);
    return pending;
  }

  /** Appends and waits. */
  append(request: WalAppend, group: GroupId = GROUP): WalAppended {
    const pending = this.begin(request, group);
    this.disk.run();
    const result = must(pending.result, "a result");
    assert(result.ok, "an append failed");
    return result.value;
  }

  /** Appends entries of 8,000 bytes up to `last`, one at a time: 7 in the first segment, 8 in each later one. */
  fill(first: number, last: number): void {
    for (let index = first; index <= last; index++)
      this.append({ entries: entries(index, 1, 8_000) });
  }

  tick(nowMs: number): void {
    this.wal.tick(monotonic(nowMs));
    this.disk.run();
  }

  /** Length of a file; undefined when there is none. */
  bytesOf(path: string): number | undefined {
    let bytes: number | undefined;
    const folder = path.slice(0, path.lastIndexOf("/"));
    this.disk.list(folder, (listed) => {
      if (!listed.ok) return;
      bytes = listed.value.find(({ name }) => path === `${folder}/${name}`)?.bytes;
    });
    this.disk.run();
    return bytes;
  }

  names(): readonly string[] {
    let names: readonly string[] = [];
    this.disk.list("wal", (listed) => {
      if (listed.ok) names = listed.value.map((entry) => entry.name);
    });
    this.disk.run();
    return names;
  }

  cover(index: number): void {
    this.wal.cover(GROUP, logIndex(index));
  }
}

export function openedFixture(config: Partial<WalConfig> = {}): WalFixture {
  const fixture = new WalFixture(config);
  fixture.opened();
  return fixture;
}

/** Returns a live view of a segment file's bytes. */
export function segmentOf(fixture: WalFixture, id: number): Uint8Array {
  return fixture.disk.contents(`wal/${String(id).padStart(10, "0")}.seg`);
}

/** Returns the positions of a segment's write groups. */
export function groupsOf(bytes: Uint8Array): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const starts: number[] = [];
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    if (view.getUint32(at, true) === 0x4757514b) starts.push(at);
  }
  return starts;
}

export function lastIndexes(wal: Wal): readonly (LogIndex | undefined)[] {
  return wal.segments().map((segment) => segment.lastIndexes.get(GROUP));
}
