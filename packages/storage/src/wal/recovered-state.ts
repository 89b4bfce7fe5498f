/**
 * The state that results from replaying the WAL's records in order: the same tables that the writer maintains, plus the
 * location of every entry's data.
 *
 * The sequence of segments may have gaps, because reclaimed and detached ones are not read. The first write of each
 * segment therefore records what remained of each Raft log. At the end of the replay, the only missing entries must be
 * those that were deliberately compacted.
 */
import { type GroupId, type LogIndex, logIndex, term } from "@kqueuey/base";
import { GroupLog, LOG_START } from "./group-log.ts";
import { GroupLogs } from "./group-logs.ts";
import { type Placement, Placements } from "./placements.ts";
import type { EntryRecord, LogExtentRecord, SegmentDetachedRecord, WalRecord } from "./records.ts";
import type { ScannedGroup } from "./scan.ts";
import { Segment, SegmentTable } from "./segments.ts";
import type { LogPoint, PlacementRun, RecoveredGroup, SegmentId, SnapshotMarker } from "./types.ts";

/** The placements of one Raft group's entries, in runs of consecutive indexes. */
class EntryPlacements {
  #runs: { readonly from: number; readonly placements: Placements }[] = [];
  /** Entries whose data is corrupt. They ascend, so a truncation only has to look at the end of the list. */
  #corruptEntries: number[] = [];

  add(index: number, placement: Placement, isIntact: boolean): void {
    this.truncate(index);
    if (!isIntact) this.#corruptEntries.push(index);
    const run = this.#runs.at(-1);
    if (run !== undefined && run.from + run.placements.count === index) {
      run.placements.push(placement);
      return;
    }
    const placements = new Placements();
    placements.push(placement);
    this.#runs.push({ from: index, placements });
  }

  /** Removes the entries from `from` on. */
  truncate(from: number): void {
    while ((this.#corruptEntries.at(-1) ?? 0) >= from) this.#corruptEntries.pop();
    for (;;) {
      const run = this.#runs.at(-1);
      if (run === undefined || run.from + run.placements.count <= from) return;
      if (run.from < from) run.placements.truncate(from - run.from);
      else this.#runs.pop();
    }
  }

  clear(): void {
    this.#runs = [];
    this.#corruptEntries = [];
  }

  corruptEntries(): readonly LogIndex[] {
    return this.#corruptEntries.map(logIndex);
  }

  runs(): readonly PlacementRun[] {
    return this.#runs.map(({ from, placements }) => ({ from: logIndex(from), placements }));
  }
}

interface GroupState {
  readonly log: GroupLog;
  readonly placements: EntryPlacements;
  /** The log was deliberately compacted up to this point. */
  compactedUpTo: LogPoint;
}

/** Accumulates the WAL's records during recovery. */
export class RecoveredState {
  readonly segments: SegmentTable = new SegmentTable();
  readonly #groups = new Map<GroupId, GroupState>();
  /** For each dropped group, the segment to which its latest drop was written. */
  readonly #drops = new Map<GroupId, SegmentId>();

  /** Registers the segment whose write groups are applied next. */
  addSegment(id: SegmentId, bytes: number): Segment {
    const segment = new Segment(id, bytes);
    segment.state = "sealed";
    this.segments.add(segment);
    return segment;
  }

  /** Registers a detached segment in place of applying its write groups. */
  addDetached(record: SegmentDetachedRecord, lastGroup: number): void {
    const segment = this.addSegment(record.segment, record.bytes);
    segment.isDetached = true;
    segment.dataBytes = record.dataBytes;
    segment.lastGroup = lastGroup;
  }

  /**
   * Applies a write group. Returns a message if its records are inconsistent, which is corruption that no checksum
   * detects.
   */
  apply(segment: Segment, group: ScannedGroup): string | undefined {
    let position = group.dataPosition;
    let ordinal = 0;
    for (const record of group.records) {
      if (record.kind === "entry") {
        const isIntact = !group.corruptEntries.has(ordinal);
        const problem = this.#applyEntry(segment, record, { position, isIntact });
        if (problem !== undefined) return problem;
        position += record.dataBytes;
        ordinal += 1;
      } else {
        const problem = this.#applyOther(record);
        if (problem !== undefined) return problem;
      }
    }
    segment.lastGroup = group.header.number;
    return undefined;
  }

  /** After the last write group, returns a message if any Raft group's log has missing entries. */
  findHole(): string | undefined {
    for (const [group, { log, compactedUpTo }] of this.#groups) {
      if (log.compacted.index > compactedUpTo.index) {
        return `entries ${compactedUpTo.index + 1} to ${log.compacted.index} of Raft group ${group} are missing`;
      }
    }
    return undefined;
  }

  logs(): GroupLogs {
    const logs = new Map<GroupId, GroupLog>();
    for (const [group, { log }] of this.#groups) logs.set(group, log);
    return new GroupLogs(logs, this.#drops);
  }

  recovered(): ReadonlyMap<GroupId, RecoveredGroup> {
    const groups = new Map<GroupId, RecoveredGroup>();
    for (const [group, { log, placements }] of this.#groups) {
      groups.set(group, {
        group,
        hardState: log.hardState,
        snapshotMarker: log.marker,
        compacted: log.compacted,
        last: log.last,
        termRuns: [...log.termRuns],
        placements: placements.runs(),
        corruptEntries: placements.corruptEntries(),
      });
    }
    return groups;
  }

  #applyEntry(
    segment: Segment,
    record: EntryRecord,
    data: { readonly position: number; readonly isIntact: boolean },
  ): string | undefined {
    const { group, index } = record;
    const { log, placements } = this.#group(group);
    if (index !== log.last.index + 1 || record.term < log.last.term) {
      return `entry ${index} of Raft group ${group} follows entry ${log.last.index}`;
    }
    log.append(record);
    segment.lastIndexes.set(group, index);
    segment.dataBytes += record.dataBytes;
    const placement = {
      segment: segment.id,
      position: data.position,
      length: record.dataBytes,
      kind: record.entryKind,
      crc: record.dataCrc,
    };
    placements.add(index, placement, data.isIntact);
    return undefined;
  }

  #applyOther(record: Exclude<WalRecord, EntryRecord>): string | undefined {
    switch (record.kind) {
      case "hardState":
        this.#group(record.group).log.hardState = record.hardState;
        return undefined;
      case "truncate": {
        if (record.from <= this.#group(record.group).compactedUpTo.index) {
          return `Raft group ${record.group} is truncated below the start of its log`;
        }
        this.#truncate(record.group, record.from);
        return undefined;
      }
      case "snapshotMarker": {
        const state = this.#group(record.group);
        const { marker, repeated } = record;
        if (repeated && sameMarker(state.log.marker, marker)) return undefined;
        state.log.install(marker);
        state.placements.clear();
        state.compactedUpTo = { index: marker.index, term: marker.term };
        this.segments.reset(record.group);
        return undefined;
      }
      case "logExtent":
        this.#applyExtent(record);
        return undefined;
      case "groupDropped":
        if (record.repeated && this.#drops.get(record.group) === record.segment) return undefined;
        this.#drops.set(record.group, record.segment);
        this.#groups.delete(record.group);
        this.segments.reset(record.group);
        return undefined;
      case "segmentSealed":
      case "segmentReclaimed":
      case "segmentDetached":
        // Recovery already used these records to decide which segments to read.
        return undefined;
    }
  }

  /**
   * Sets where the log starts and ends. The log replayed so far may end before that point, if segments in between were
   * reclaimed. It may also end after that point, if a reclaimed segment held a truncation.
   */
  #applyExtent(record: LogExtentRecord): void {
    const { group, compacted, last } = record;
    const state = this.#group(group);
    const { log } = state;
    state.compactedUpTo = compacted;
    if (last.index < log.last.index) this.#truncate(group, last.index + 1);
    if (last.index !== log.last.index || last.term !== log.last.term) this.#reset(group, last);
    log.compactTo(compacted);
  }

  #truncate(group: GroupId, from: number): void {
    const { log, placements, compactedUpTo } = this.#group(group);
    if (from > log.compacted.index) log.truncate(from);
    else if (from - 1 === compactedUpTo.index) log.reset(compactedUpTo);
    // The entry before the truncation was in a reclaimed segment. A later `logExtent` record supplies its term.
    else log.reset({ index: logIndex(from - 1), term: term(0) });
    placements.truncate(from);
    this.segments.truncate(group, from);
  }

  /** Restarts the log after `point`. Earlier placements are kept, because their bodies may still be live. */
  #reset(group: GroupId, point: LogPoint): void {
    const { log, placements } = this.#group(group);
    log.reset(point);
    placements.truncate(point.index + 1);
    this.segments.reset(group);
  }

  #group(group: GroupId): GroupState {
    const known = this.#groups.get(group);
    if (known !== undefined) return known;
    const made: GroupState = {
      log: new GroupLog(),
      placements: new EntryPlacements(),
      compactedUpTo: LOG_START,
    };
    this.#groups.set(group, made);
    return made;
  }
}

function sameMarker(a: SnapshotMarker | undefined, b: SnapshotMarker): boolean {
  return a?.index === b.index && a.term === b.term && a.directory === b.directory;
}
