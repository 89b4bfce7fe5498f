/**
 * Recovers a Raft group's state at startup. It finds the current generation (the numbered directory that holds the
 * group's state), loads the checkpoint in it, and attaches the Raft log that was recovered from the WAL.
 *
 * If anything is corrupt, that directory is quarantined and the group starts empty in a new directory. The node is then
 * in probation: it cannot vote until the cluster readmits it. It never continues from a partial state.
 */
import {
  ByteReader,
  decodeUtf8,
  encodeUtf8,
  type GroupId,
  incarnation,
  type LogIndex,
  logIndex,
  must,
  type Term,
  term,
} from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import type { GroupDeps } from "../api/group-deps.ts";
import {
  corruptionFailure,
  diskFailure,
  type GroupRecovered,
  type StoreDone,
  type StoreFailure,
} from "../api/store-types.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import { isBodySegment } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { Generation, generationFolder, groupFolder } from "../checkpoint/generation.ts";
import { type LoadedGeneration, loadGeneration } from "../checkpoint/load-generation.ts";
import type { DirectoryEntry, Disk } from "../io/disk.ts";
import { checkFileHeader, encodeFileHeader, numberInName } from "../io/file-header.ts";
import {
  failureOf,
  readWholeFile,
  runSteps,
  type SpaceReserve,
  type StepDone,
  writeWholeFile,
} from "../io/files.ts";
import { repairLog } from "../repair/log-repair.ts";
import { LOG_START } from "../wal/group-log.ts";
import type { LogPoint, RecoveredGroup, TermRun } from "../wal/types.ts";
import { type LogStart, locationFrom } from "./log-tail.ts";

/** Everything that a group's store starts with. */
export interface OpenedGroup extends LoadedGeneration {
  readonly log: LogStart;
  readonly recovered: GroupRecovered;
}

/** What is known about the group before its own files are read. */
export interface OpenContext {
  /** The group's state in the WAL, or undefined if the WAL has none. */
  readonly log: RecoveredGroup | undefined;
  /** Corruption outside the group's files that invalidates its state. */
  readonly corruption: StoreFailure | undefined;
}

/** Opens the group. Corruption is reported in the result; only a disk error or a newer format fails the call. */
export function openGroup(
  deps: GroupDeps,
  context: OpenContext,
  done: StoreDone<OpenedGroup>,
): void {
  const folder = groupFolder(deps.group);
  deps.disk.list(folder, (listed) => {
    if (!listed.ok) {
      done({ ok: false, failure: diskFailure(listed.error, folder) });
      return;
    }
    const names = listed.value;
    readCurrent(deps, names, (current) => {
      if (!current.ok) {
        resetAfterCorruption(deps, { context, names, failure: current.failure }, done);
        return;
      }
      const number = Math.max(1, current.value, markerGeneration(deps, context.log));
      openGeneration(deps, { context, names, number, isCurrent: number === current.value }, done);
    });
  });
}

/** The file that names the current generation. */
function currentPath(deps: GroupDeps): string {
  return `${groupFolder(deps.group)}/current`;
}

/**
 * The corruption marker: a file that says that the group's state cannot be trusted, and why. It is written before
 * anything is discarded, and removed only after the WAL records the probation. Either the marker or the probation is
 * therefore always on disk.
 */
function corruptionMarkerPath(group: GroupId): string {
  return `${groupFolder(group)}/damaged`;
}

/** Durably writes the corruption marker, which makes this start or the next one discard the group's state. */
export function writeCorruptionMarker(
  disk: Disk,
  mark: {
    readonly group: GroupId;
    readonly reason: StoreFailure;
    readonly reserve: SpaceReserve;
  },
  done: StepDone,
): void {
  const { reserve } = mark;
  const folder = groupFolder(mark.group);
  const bytes = encodeUtf8(mark.reason.message);
  runSteps(
    [
      (next) => makeFolder(disk, folder, next),
      (next) =>
        writeWholeFile(disk, { path: corruptionMarkerPath(mark.group), bytes, reserve }, next),
    ],
    done,
  );
}

/** Reads the current generation's number, which is 0 if there is none yet. */
function readCurrent(
  deps: GroupDeps,
  names: readonly DirectoryEntry[],
  done: StoreDone<number>,
): void {
  if (names.some((entry) => entry.name === "damaged")) {
    readCorruptionMarker(deps, done);
    return;
  }
  const path = currentPath(deps);
  readWholeFile(deps.disk, path, (read) => {
    if (!read.ok) done(read);
    else if (read.value === undefined) done({ ok: true, value: 0 });
    else {
      const number = new ByteReader(read.value, Math.min(8, read.value.length)).u32();
      const identity = { kind: "current", group: deps.group, number } as const;
      const problem = checkFileHeader(read.value, identity, deps.crc32);
      if (problem !== undefined) done({ ok: false, failure: corruptionFailure(path, problem) });
      else done({ ok: true, value: number });
    }
  });
}

/** Reports the corruption that the marker describes. Older versions wrote a marker without a message. */
function readCorruptionMarker(deps: GroupDeps, done: StoreDone<never>): void {
  readWholeFile(deps.disk, corruptionMarkerPath(deps.group), (read) => {
    const bytes = read.ok ? read.value : undefined;
    const text = bytes === undefined || bytes.length < 2 ? undefined : decodeUtf8(bytes);
    const message =
      text ?? `${groupFolder(deps.group)}: corruption was detected when the node last ran`;
    done({ ok: false, failure: { code: "damaged", message } });
  });
}

/** Makes `number` the current generation, durably. */
export function writeCurrent(deps: GroupDeps, number: number, done: StepDone): void {
  const identity = { kind: "current", group: deps.group, number } as const;
  const bytes = encodeFileHeader(identity, deps.crc32);
  const { disk, reserve } = deps;
  writeWholeFile(disk, { path: currentPath(deps), bytes, reserve }, done);
}

/** Returns the generation that the WAL's snapshot marker names, or 0 if there is none. */
function markerGeneration(deps: GroupDeps, log: RecoveredGroup | undefined): number {
  const directory = log?.snapshotMarker?.directory;
  const prefix = `${groupFolder(deps.group)}/`;
  if (directory === undefined || !directory.startsWith(prefix)) return 0;
  return numberInName("gen", directory.slice(prefix.length)) ?? 0;
}

function openGeneration(
  deps: GroupDeps,
  found: {
    readonly context: OpenContext;
    readonly names: readonly DirectoryEntry[];
    readonly number: number;
    readonly isCurrent: boolean;
  },
  done: StoreDone<OpenedGroup>,
): void {
  const { context, names, number } = found;
  const fail = (failure: StoreFailure): void => {
    if (failure.code === "damaged") resetAfterCorruption(deps, { context, names, failure }, done);
    else done({ ok: false, failure });
  };
  if (context.corruption !== undefined) {
    fail(context.corruption);
    return;
  }
  runSteps(
    [
      (next) => makeFolder(deps.disk, generationFolder(deps.group, number), next),
      (next) => (found.isCurrent ? next(undefined) : writeCurrent(deps, number, next)),
    ],
    (failure) => {
      if (failure !== undefined) {
        fail(failure);
        return;
      }
      loadGeneration(deps, { number, receiving: false }, (loaded) => {
        if (!loaded.ok) {
          fail(loaded.failure);
          return;
        }
        joinLog(deps, { ...loaded.value, log: context.log }, (joined) => {
          if (!joined.ok) {
            fail(joined.failure);
            return;
          }
          removeOldGenerations(deps, names, number);
          done(joined);
        });
      });
    },
  );
}

/** Creates the directory and fsyncs all of its ancestors. */
function makeFolder(disk: Disk, folder: string, done: StepDone): void {
  const parents = folder.split("/").map((_, at, parts) => parts.slice(0, at).join("/"));
  runSteps(
    [
      (next) => disk.makeDirectory(folder, (made) => next(failureOf(made, folder))),
      ...parents.map(
        (parent) =>
          (next: StepDone): void =>
            disk.syncDirectory(parent, (synced) => next(failureOf(synced, parent))),
      ),
    ],
    done,
  );
}

/** Checks that the log continues from the checkpoint, adds its entries to the map and repairs corrupt ones. */
function joinLog(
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

/**
 * Restarts the group empty, in a new generation and in probation. The corrupt generation is kept for inspection. A
 * crash between any two steps is safe: the next start finds the corruption marker and repeats them.
 */
function resetAfterCorruption(
  deps: GroupDeps,
  found: {
    readonly context: OpenContext;
    readonly names: readonly DirectoryEntry[];
    readonly failure: StoreFailure;
  },
  done: StoreDone<OpenedGroup>,
): void {
  const { context, names, failure } = found;
  if (failure.code !== "damaged") {
    done({ ok: false, failure });
    return;
  }
  const { disk, group, reserve } = deps;
  const numbers = names.map((entry) => numberInName("gen", entry.name) ?? 0);
  const number = Math.max(0, ...numbers, markerGeneration(deps, context.log)) + 1;
  const generation = new Generation({ group, number });
  const hardState = inProbation(context.log?.hardState);
  const start: LogStart = { base: LOG_START, last: LOG_START, termRuns: [], hardState };
  runSteps(
    [
      (next) => writeCorruptionMarker(disk, { group, reason: failure, reserve }, next),
      (next) => makeFolder(disk, generation.folder, next),
      (next) => writeCurrent(deps, number, next),
      (next) => resetLog(deps, hardState, next),
      (next) => quarantineGenerations(deps, names, next),
      (next) =>
        disk.remove(corruptionMarkerPath(group), (removed) => next(failureOf(removed, "damaged"))),
      (next) => disk.syncDirectory(groupFolder(group), (s) => next(failureOf(s, "groups"))),
    ],
    (failed) => {
      if (failed !== undefined) {
        done({ ok: false, failure: failed });
        return;
      }
      loadGeneration(deps, { number, receiving: false }, (loaded) => {
        if (!loaded.ok) {
          done(loaded);
          return;
        }
        const recovered: GroupRecovered = {
          group,
          hardState,
          checkpoint: undefined,
          base: LOG_START,
          last: LOG_START,
          termRuns: [],
          membershipEntries: [],
          corruption: failure,
        };
        done({ ok: true, value: { ...loaded.value, log: start, recovered } });
      });
    },
  );
}

/** Resets the incarnation, so that the node's votes and acknowledgements do not count until it is readmitted. */
function inProbation(before: HardState | undefined): HardState {
  const { term: at, vote } = before ?? { term: term(0), vote: 0 };
  return { term: at, vote, incarnation: incarnation(0), commit: logIndex(0) };
}

/**
 * Empties the Raft log and records the probation in the same write. If the WAL has no space for that, startup fails:
 * the WAL would wait for a tick, and nothing calls `tick` before the node is running.
 */
function resetLog(deps: GroupDeps, hardState: HardState, done: StepDone): void {
  const append = { hardState, resetTo: LOG_START, failsWhenFull: true };
  const admission = deps.wal.append(deps.group, append, (result) =>
    done(result.ok ? undefined : { ...result.failure }),
  );
  if (admission !== "accepted")
    done({ code: "io", message: "the WAL rejected the reset of the Raft log" });
}

/** Renames the corrupt generations to `damaged-…`, after deleting those from any earlier corruption. */
function quarantineGenerations(
  deps: GroupDeps,
  names: readonly DirectoryEntry[],
  done: StepDone,
): void {
  const { disk, group } = deps;
  const folder = groupFolder(group);
  const steps: ((next: StepDone) => void)[] = [];
  for (const { name } of names) {
    if (!name.startsWith("damaged-")) continue;
    const path = `${folder}/${name}`;
    steps.push((next) => disk.remove(path, (removed) => next(failureOf(removed, path))));
  }
  for (const { name } of names) {
    if (numberInName("gen", name) === undefined) continue;
    const path = `${folder}/${name}`;
    const quarantined = `${folder}/damaged-${name}`;
    steps.push((next) =>
      disk.rename(path, quarantined, (renamed) => next(failureOf(renamed, path))),
    );
  }
  runSteps(steps, done);
}

/**
 * Deletes obsolete generations. Of the generations above the current one, the newest is kept, because it may be a
 * partially received snapshot.
 */
function removeOldGenerations(
  deps: GroupDeps,
  names: readonly DirectoryEntry[],
  current: number,
): void {
  const numbers = names.map((entry) => numberInName("gen", entry.name) ?? 0);
  const newest = Math.max(0, ...numbers);
  for (const number of numbers) {
    if (number === 0 || number === current || (number > current && number === newest)) continue;
    const path = generationFolder(deps.group, number);
    deps.disk.remove(path, () => undefined);
  }
}
