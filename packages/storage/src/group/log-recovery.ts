/**
 * Joins the Raft log that was recovered from the WAL with a group's checkpoint, and builds the state that Raft starts
 * from.
 */

import { type LogIndex, logIndex, must, type Term } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { GroupDeps } from "../api/group-deps.ts";
import type { GroupRecovered } from "../api/store-types.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import { isBodySegment } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type { LoadedGeneration } from "../checkpoint/load-generation.ts";
import { corruptionFailure, type StoreDone } from "../io/store-result.ts";
import { repairLog } from "../repair/log-repair.ts";
import { LOG_START } from "../wal/group-log.ts";
import type { LogPoint, RecoveredGroup, TermRun } from "../wal/types.ts";
import { type LogStart, locationFrom } from "./log-tail.ts";

/** Everything that a group's store starts with. */
export interface OpenedGroup extends LoadedGeneration {
  readonly log: LogStart;
  readonly recovered: GroupRecovered;
}

/** Checks that the log continues from the checkpoint, adds its entries to the map and repairs corrupt ones. */
export function joinLog(
  deps: GroupDeps,
  found: LoadedGeneration & { readonly log: RecoveredGroup | undefined },
  done: StoreDone<OpenedGroup>,
): void {
  const { generation, map, source } = found;
  const meta = generation.meta;
  const log = found.log ?? emptyLog(deps);
  const checkpoint: LogPoint = meta ?? LOG_START;
  const problem = gapBetween(checkpoint, log);
  if (problem !== undefined) {
    done({ ok: false, failure: corruptionFailure(generation.folder, problem) });
    return;
  }
  const placed = { map, source, log, stateIndex: checkpoint.index, base: addLogToMap(map, log) };
  repairLog(deps, placed, (repaired) => {
    if (repaired.ok) buildRecoveredState(deps, { ...found, log, baseIndex: repaired.value }, done);
    else done(repaired);
  });
}

/** Builds the state that Raft starts from, once the log is readable. */
function buildRecoveredState(
  deps: GroupDeps,
  found: LoadedGeneration & { readonly log: RecoveredGroup; readonly baseIndex: LogIndex },
  done: StoreDone<OpenedGroup>,
): void {
  const { generation, map, source, log, baseIndex } = found;
  const meta = generation.meta;
  map.advanceLog(baseIndex);
  const base: LogPoint = { index: baseIndex, term: must(termIn(log, baseIndex), "base term") };
  const termRuns = runsAfter(log, baseIndex);
  const start: LogStart = { base, last: log.last, termRuns, hardState: log.hardState };
  const after = meta?.index ?? LOG_START.index;
  readMembershipEntries({ map, source, log, after }, deps, (read) => {
    if (!read.ok) {
      done(read);
      return;
    }
    const recovered: GroupRecovered = {
      group: deps.group,
      hardState: log.hardState,
      checkpoint: meta,
      base,
      last: log.last,
      termRuns,
      membershipEntries: read.value,
      corruption: undefined,
    };
    done({ ok: true, value: { generation, map, source, log: start, recovered } });
  });
}

/**
 * Returns the term runs (ranges of entries with the same term) after `base`. The first run is clipped to start at `base
 * + 1`.
 */
function runsAfter(log: RecoveredGroup, base: number): TermRun[] {
  const runs: TermRun[] = [];
  for (let at = 0; at < log.termRuns.length; at++) {
    const run = must(log.termRuns[at], "term run");
    const end = log.termRuns[at + 1]?.from ?? log.last.index + 1;
    if (end <= base + 1) continue;
    runs.push({ from: logIndex(Math.max(run.from, base + 1)), term: run.term });
  }
  return runs;
}

function emptyLog(deps: GroupDeps): RecoveredGroup {
  return {
    group: deps.group,
    hardState: undefined,
    snapshotMarker: undefined,
    compacted: LOG_START,
    last: LOG_START,
    termRuns: [],
    placements: [],
    corruptEntries: [],
  };
}

/** Returns why the log does not continue from the checkpoint, or undefined if it does. */
function gapBetween(checkpoint: LogPoint, log: RecoveredGroup): string | undefined {
  const { index, term } = checkpoint;
  if (log.compacted.index > index) {
    return `the Raft log starts after index ${log.compacted.index}, but the checkpoint ends at ${index}`;
  }
  if (log.last.index < index) {
    return `the Raft log ends at index ${log.last.index}, before the checkpoint at ${index}`;
  }
  const held = termIn(log, index);
  return held === term
    ? undefined
    : `entry ${index} has term ${held} in the Raft log but term ${term} in the checkpoint`;
}

function termIn(log: RecoveredGroup, index: number): Term | undefined {
  if (index === log.compacted.index) return log.compacted.term;
  let found: TermRun | undefined;
  for (const run of log.termRuns) if (run.from <= index) found = run;
  return found?.term;
}

/**
 * Adds the log's entries to the entry map, and returns the index after which the log starts. Entries that compaction
 * has moved to a body segment are incomplete, so the log starts after the last such entry.
 */
function addLogToMap(map: EntryMap, log: RecoveredGroup): LogIndex {
  let base = log.compacted.index;
  for (const run of log.placements) {
    for (let at = 0; at < run.placements.count; at++) {
      const index = logIndex(run.from + at);
      if (index <= log.compacted.index || index > log.last.index) continue;
      const known = map.locate(index);
      if (known === undefined) map.setLocation(index, locationFrom(run.placements, at));
      else if (isBodySegment(known.segment) && index > base) base = index;
    }
  }
  return base;
}

/** Reads the `membership` entries above `after`, which Raft needs at startup. */
function readMembershipEntries(
  parts: {
    readonly map: EntryMap;
    readonly source: SegmentSource;
    readonly log: RecoveredGroup;
    readonly after: LogIndex;
  },
  deps: GroupDeps,
  done: StoreDone<readonly Entry[]>,
): void {
  const wanted: LogIndex[] = [];
  for (const run of parts.log.placements) {
    for (let at = 0; at < run.placements.count; at++) {
      const index = logIndex(run.from + at);
      const inLog = index > parts.after && index <= parts.log.last.index;
      if (inLog && run.placements.kind(at) === "membership") wanted.push(index);
    }
  }
  const entries: Entry[] = [];
  const next = (): void => {
    const index = wanted[entries.length];
    if (index === undefined) {
      done({ ok: true, value: entries });
      return;
    }
    const location = must(parts.map.locate(index), "a log entry has a location");
    parts.source.read(location, (read) => {
      if (!read.ok) {
        done(read);
        return;
      }
      if (deps.crc32(read.value) !== location.crc) {
        const what = `entry ${index} is corrupt`;
        done({ ok: false, failure: corruptionFailure(`WAL segment ${location.segment}`, what) });
        return;
      }
      const term = must(termIn(parts.log, index), "an entry of the log has a term");
      entries.push({ term, index, kind: "membership", data: read.value });
      next();
    });
  };
  next();
}
