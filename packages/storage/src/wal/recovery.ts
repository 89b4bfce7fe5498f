/**
 * Recovery of the write-ahead log (WAL): reads it at startup and determines where it ends. This module never writes.
 *
 * The WAL is written in numbered batches called write groups. The last segment is the newest file with a valid header.
 * Its first write group, the head, lists the older segments that are needed and the last write group of each, so a
 * missing, truncated or altered segment is detected.
 *
 * A detached segment holds no part of any Raft log, only message bodies that checkpoints locate. Recovery checks the
 * length of its file and does not read it, so its work does not grow with the backlog. Every later read of a body
 * verifies it against the checksum in the checkpoint.
 *
 * In the last segment, the first position without a valid write group is the end of the WAL, unless a later write group
 * exists. Only one write is in flight at a time, so a later write group proves that the invalid write group had been
 * reported durable. That is corruption, and nothing is truncated. Without a later write group, the end is either clean
 * or a torn write.
 *
 * If only the data of entries is corrupt, the WAL's structure is intact. Recovery lists those entries, so that they can
 * be repaired from peers.
 */
import { must, type NewerFormat } from "@kqueuey/base";
import type { DirectoryEntry, DiskError, FileHandle } from "../io/disk.ts";
import {
  BLOCK_BYTES,
  decodeHeader,
  type GroupHeader,
  HEADER_BYTES,
  newerLog,
  type SegmentSalt,
} from "./format.ts";
import type { SegmentDetachedRecord } from "./records.ts";
import { RecoveredState } from "./recovered-state.ts";
import {
  findLaterGroup,
  type ScannedGroup,
  type ScanResult,
  type SegmentFile,
  scanSegment,
} from "./scan.ts";
import { type Segment, segmentOfName, segmentPath } from "./segments.ts";
import type { SegmentId, WalConfig, WalCorruption, WalDeps } from "./types.ts";

/** A segment file as the directory listing shows it. */
export interface ListedSegment {
  readonly id: SegmentId;
  readonly bytes: number;
}

/** The end of the WAL, where writing resumes. */
export interface LogEnd {
  readonly segment: ListedSegment;
  /** The position of the next write group. */
  readonly position: number;
  /** The last valid write group, which may not be durable yet. */
  readonly lastGroup: Pick<ScannedGroup, "header" | "position" | "bytes">;
  readonly torn: boolean;
}

/** The outcome of recovery: an intact WAL, corruption, a newer format or an I/O error. */
export type RecoveryResult =
  | {
      readonly kind: "intact";
      readonly state: RecoveredState;
      /** Undefined if nothing was ever written. */
      readonly end: LogEnd | undefined;
      /** A segment whose first write group was torn. Its first block must be cleared so that it is not read again. */
      readonly tornHead: ListedSegment | undefined;
      /** Preallocated empty segments that directly follow the end, ascending. */
      readonly ready: readonly ListedSegment[];
      /** Segments that are not needed any more. */
      readonly leftOver: readonly ListedSegment[];
    }
  | { readonly kind: "damaged"; readonly corruption: WalCorruption; readonly state: RecoveredState }
  | { readonly kind: "newer"; readonly newer: NewerFormat }
  | { readonly kind: "failed"; readonly error: DiskError; readonly what: string };

/** Reads and verifies the WAL, given the listing of its directory. */
export function recoverLog(
  deps: WalDeps,
  input: { readonly config: WalConfig; readonly listing: readonly DirectoryEntry[] },
  done: (result: RecoveryResult) => void,
): void {
  new Recovery(deps, input, done).start();
}

/** The last segment is read a second time if it has more records than this, to bound the memory of recovery. */
const RETAINED_RECORDS_MAX = 65_536;

/** What the first pass learns from the last segment, before any record is applied. */
interface LastSegment {
  readonly listed: ListedSegment;
  /** The needed segments, in ascending order of id, each with the number of its last write group. */
  readonly sealed: Map<SegmentId, number>;
  readonly detached: Map<SegmentId, SegmentDetachedRecord>;
  /** The valid write groups, without their data, or undefined if they have too many records to retain. */
  groups: ScannedGroup[] | undefined;
  lastGroup: ScannedGroup | undefined;
  end: Extract<ScanResult, { kind: "end" }> | undefined;
}

class Recovery {
  readonly #deps: WalDeps;
  readonly #config: WalConfig;
  readonly #done: (result: RecoveryResult) => void;
  /** Ascending by id. */
  readonly #listed: readonly ListedSegment[];
  readonly #state = new RecoveredState();
  #tornHead: ListedSegment | undefined;
  #tornSalt: SegmentSalt | undefined;
  /** Recycled files that have not been written since. They still hold old write groups and message bodies. */
  readonly #recycled = new Set<SegmentId>();
  /** The number of the last write group applied, across all segments. */
  #appliedGroup = 0;

  constructor(
    deps: WalDeps,
    input: { readonly config: WalConfig; readonly listing: readonly DirectoryEntry[] },
    done: (result: RecoveryResult) => void,
  ) {
    this.#deps = deps;
    this.#config = input.config;
    this.#done = done;
    const listed: ListedSegment[] = [];
    for (const { name, kind, bytes } of input.listing) {
      const id = segmentOfName(name);
      if (id !== undefined && kind === "file") listed.push({ id, bytes });
    }
    this.#listed = listed.sort((a, b) => a.id - b.id);
  }

  start(): void {
    const undersized = this.#listed.find(({ bytes }) => bytes < BLOCK_BYTES);
    if (undersized !== undefined) {
      this.#finishCorrupt(undersized.id, undersized.bytes, "the file is shorter than any segment");
      return;
    }
    this.#findLast(this.#listed.length - 1);
  }

  /** Searches from the newest file down for the first whose header matches its own segment id. */
  #findLast(at: number): void {
    const listed = this.#listed[at];
    if (listed === undefined) {
      this.#checkFilesAfterEnd(undefined);
      return;
    }
    this.#withFile(listed, (file, close) => {
      this.#deps.disk.read(file, 0, HEADER_BYTES, (read) => {
        close();
        if (!read.ok) {
          this.#fail(read.error, listed);
          return;
        }
        const header = decodeHeader(read.value, this.#deps.crc32);
        if (header.kind === "newer") this.#newer(newerLog(header.version));
        else if (header.kind === "valid" && header.header.segment === listed.id) {
          this.#readLast(at, listed);
        } else {
          if (header.kind === "valid" && this.#isOldHead(header.header, listed)) {
            this.#recycled.add(listed.id);
          }
          this.#findLast(at - 1);
        }
      });
    });
  }

  /**
   * Whether this header is left over from before the file was recycled. If so, the file has not been written since,
   * because its first write would overwrite this header.
   */
  #isOldHead({ head, segment }: GroupHeader, listed: ListedSegment): boolean {
    return head && segment < listed.id && !this.#listed.some(({ id }) => id === segment);
  }

  /** First pass over the last segment: which segments are needed, and where the log ends. */
  #readLast(at: number, listed: ListedSegment): void {
    const last: LastSegment = {
      listed,
      sealed: new Map(),
      detached: new Map(),
      groups: [],
      lastGroup: undefined,
      end: undefined,
    };
    let records = 0;
    this.#withFile(listed, (file, close) => {
      const segment: SegmentFile = { ...listed, file };
      const visit = (group: ScannedGroup): void => {
        last.lastGroup = group;
        records += group.records.length;
        if (records > RETAINED_RECORDS_MAX) last.groups = undefined;
        last.groups?.push(group);
        for (const record of group.records) {
          if (record.kind === "segmentSealed") last.sealed.set(record.segment, record.lastGroup);
          if (record.kind === "segmentReclaimed") last.sealed.delete(record.segment);
          if (record.kind === "segmentDetached") last.detached.set(record.segment, record);
        }
      };
      scanSegment(this.#deps, { segment, visit }, (result) => {
        if (result.kind !== "end") {
          close();
          this.#scanFailed(result, listed);
          return;
        }
        if (result.shortened) {
          close();
          this.#finishCorrupt(listed.id, result.position, result.reason);
          return;
        }
        last.end = result;
        this.#checkLastEnd({ last, segment, at }, close);
      });
    });
  }

  #checkLastEnd(
    found: { readonly last: LastSegment; readonly segment: SegmentFile; readonly at: number },
    close: () => void,
  ): void {
    const { last, segment, at } = found;
    const end = must(last.end, "the last segment was read");
    const number = last.lastGroup?.header.number ?? 0;
    const from = Math.min(segment.bytes, end.position + BLOCK_BYTES);
    const target = { segment, from, above: number + 1, salt: end.salt };
    findLaterGroup(this.#deps, target, (later) => {
      close();
      if ("error" in later) this.#fail(later.error, segment);
      else if (later.position !== undefined) {
        const what = `${end.reason}, but a later write group exists at offset ${later.position}`;
        this.#finishCorrupt(segment.id, end.position, what);
      } else if (last.lastGroup === undefined) {
        // The head was torn by the crash, so the WAL ends in the previous segment.
        this.#tornHead = last.listed;
        this.#tornSalt = end.salt;
        this.#findLast(at - 1);
      } else this.#checkFilesAfterEnd(last);
    });
  }

  /**
   * Checks the files after the end of the WAL: their ids have no gap, and the first of them holds no write group with
   * its own segment id.
   */
  #checkFilesAfterEnd(last: LastSegment | undefined): void {
    const following = this.#listed.filter((listed) => listed.id > (last?.listed.id ?? 0));
    for (const [i, listed] of following.entries()) {
      const expected = (last?.listed.id ?? 0) + 1 + i;
      if (listed.id === expected) continue;
      this.#finishCorrupt(
        expected as SegmentId,
        0,
        `the file is missing, but segment ${listed.id} exists`,
      );
      return;
    }
    const next = following[0];
    if (next === undefined || this.#recycled.has(next.id)) {
      this.#applySealed(last, following);
      return;
    }
    this.#withFile(next, (file, close) => {
      // The file's first write group may be the torn last write, so only a higher write group number proves corruption.
      const above = (last?.lastGroup?.header.number ?? 0) + 1;
      const salt = next.id === this.#tornHead?.id ? this.#tornSalt : undefined;
      const target = { segment: { ...next, file }, from: 0, above, salt };
      findLaterGroup(this.#deps, target, (later) => {
        close();
        if ("error" in later) this.#fail(later.error, next);
        else if (later.position === undefined) this.#applySealed(last, following);
        else
          this.#finishCorrupt(
            next.id,
            0,
            `the segment's first write group is invalid, but a later write group exists at offset ${later.position}`,
          );
      });
    });
  }

  #applySealed(last: LastSegment | undefined, ready: readonly ListedSegment[]): void {
    if (last === undefined) {
      this.#finishIntact({ end: undefined, ready, leftOver: [] });
      return;
    }
    const files = new Map(this.#listed.map((listed) => [listed.id, listed]));
    const needed = [...last.sealed].reverse();
    const applyRest = (): void => {
      for (let next = needed.pop(); next !== undefined; next = needed.pop()) {
        const [id, lastGroup] = next;
        const listed = files.get(id);
        if (listed === undefined) {
          this.#finishCorrupt(id, 0, "the file is missing");
          return;
        }
        const detached = last.detached.get(id);
        // The scan reports a file whose length has changed.
        if (detached?.bytes !== listed.bytes || this.#config.verifiesDetached === true) {
          this.#applySegment(listed, lastGroup, applyRest);
          return;
        }
        this.#state.addDetached(detached, lastGroup);
      }
      this.#applyLast(last, ready);
    };
    applyRest();
  }

  #applyLast(last: LastSegment, ready: readonly ListedSegment[]): void {
    const lastGroup = must(last.lastGroup, "the last segment holds a group");
    const { header, position, bytes } = lastGroup;
    const finish = (): void => {
      const hole = this.#state.findHole();
      if (hole !== undefined) {
        this.#finishCorrupt(last.listed.id, position, hole);
        return;
      }
      const leftOver = this.#listed.filter(({ id }) => id < last.listed.id && !last.sealed.has(id));
      const end: LogEnd = {
        segment: last.listed,
        position: position + bytes,
        lastGroup: { header, position, bytes },
        torn: must(last.end, "the last segment was read").torn,
      };
      this.#finishIntact({ end, ready, leftOver });
    };
    if (last.groups === undefined) {
      this.#applySegment(last.listed, header.number, finish);
      return;
    }
    const segment = this.#state.addSegment(last.listed.id, last.listed.bytes);
    for (const group of last.groups) {
      const reason = this.#applyGroup(segment, group);
      if (reason === undefined) continue;
      this.#finishCorrupt(segment.id, group.position, reason);
      return;
    }
    finish();
  }

  /** Reads and applies a segment's write groups, which are known to have been durable and to end with `lastGroup`. */
  #applySegment(listed: ListedSegment, lastGroup: number, done: () => void): void {
    const segment = this.#state.addSegment(listed.id, listed.bytes);
    let problem: { readonly position: number; readonly reason: string } | undefined;
    const visit = (group: ScannedGroup): void => {
      if (problem !== undefined) return;
      const reason = this.#applyGroup(segment, group);
      if (reason !== undefined) problem = { position: group.position, reason };
    };
    this.#withFile(listed, (file, close) => {
      scanSegment(this.#deps, { segment: { ...listed, file }, visit }, (result) => {
        close();
        const unproven = result.kind === "end" ? result.unproven : undefined;
        if (unproven !== undefined && unproven.header.number <= lastGroup) visit(unproven);
        if (problem !== undefined) this.#finishCorrupt(listed.id, problem.position, problem.reason);
        else if (result.kind !== "end") this.#scanFailed(result, listed);
        else if (segment.lastGroup === lastGroup) done();
        else {
          const what = `${result.reason}, before the segment's last write group ${lastGroup}`;
          this.#finishCorrupt(listed.id, result.position, what);
        }
      });
    });
  }

  #applyGroup(segment: Segment, group: ScannedGroup): string | undefined {
    const { number, head } = group.header;
    const follows = segment.lastGroup === 0 || number === segment.lastGroup + 1;
    if (!follows || number <= this.#appliedGroup) {
      return `write group ${number} follows write group ${this.#appliedGroup}`;
    }
    if (head !== (group.position === 0))
      return "the head flag does not match the write group's position";
    this.#appliedGroup = number;
    return this.#state.apply(segment, group);
  }

  #withFile(listed: ListedSegment, use: (file: FileHandle, close: () => void) => void): void {
    const { disk } = this.#deps;
    const path = segmentPath(this.#config.directory, listed.id);
    disk.open(path, { mode: "read" }, (opened) => {
      if (!opened.ok) this.#fail(opened.error, listed);
      else use(opened.value, () => disk.close(opened.value, () => undefined));
    });
  }

  #scanFailed(result: Exclude<ScanResult, { kind: "end" }>, listed: ListedSegment): void {
    if (result.kind === "newer") this.#newer(result.newer);
    else this.#fail(result.error, listed);
  }

  #finishIntact(
    found: Pick<Extract<RecoveryResult, { kind: "intact" }>, "end" | "ready" | "leftOver">,
  ): void {
    this.#done({ kind: "intact", state: this.#state, tornHead: this.#tornHead, ...found });
  }

  #finishCorrupt(segment: SegmentId, position: number, message: string): void {
    this.#done({ kind: "damaged", corruption: { segment, position, message }, state: this.#state });
  }

  #newer(newer: NewerFormat): void {
    this.#done({ kind: "newer", newer });
  }

  #fail(error: DiskError, listed: ListedSegment): void {
    this.#done({ kind: "failed", error, what: segmentPath(this.#config.directory, listed.id) });
  }
}
