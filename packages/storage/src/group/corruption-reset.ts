/**
 * Discards the state of a group after corruption. The corrupt directory is quarantined, and the group starts empty in a
 * new directory. The node is then in probation: it cannot vote until the cluster readmits it.
 */

import { decodeUtf8, encodeUtf8, type GroupId, incarnation, logIndex, term } from "@kqueuey/base";
import type { HardState } from "@kqueuey/raft";
import type { GroupDeps } from "../api/group-deps.ts";
import type { GroupRecovered } from "../api/store-types.ts";
import { markerGeneration, writeCurrent } from "../checkpoint/current-generation.ts";
import { Generation, groupFolder } from "../checkpoint/generation.ts";
import { loadGeneration } from "../checkpoint/load-generation.ts";
import type { DirectoryEntry, Disk } from "../io/disk.ts";
import { numberInName } from "../io/file-header.ts";
import {
  failureOf,
  makeFolder,
  readWholeFile,
  runSteps,
  type SpaceReserve,
  type StepDone,
  writeWholeFile,
} from "../io/files.ts";
import type { StoreDone, StoreFailure } from "../io/store-result.ts";
import { LOG_START } from "../wal/group-log.ts";
import type { RecoveredGroup } from "../wal/types.ts";
import type { OpenedGroup } from "./log-recovery.ts";
import type { LogStart } from "./log-tail.ts";

/**
 * Restarts the group empty, in a new generation and in probation. The corrupt generation is kept for inspection. A
 * crash between any two steps is safe: the next start finds the corruption marker and repeats them.
 */
export function resetAfterCorruption(
  deps: GroupDeps,
  found: {
    readonly log: RecoveredGroup | undefined;
    readonly names: readonly DirectoryEntry[];
    readonly failure: StoreFailure;
  },
  done: StoreDone<OpenedGroup>,
): void {
  const { log, names, failure } = found;
  if (failure.code !== "damaged") {
    done({ ok: false, failure });
    return;
  }
  const { disk, group, reserve } = deps;
  const numbers = names.map((entry) => numberInName("gen", entry.name) ?? 0);
  const number = Math.max(0, ...numbers, markerGeneration(deps, log)) + 1;
  const generation = new Generation({ group, number });
  const hardState = inProbation(log?.hardState);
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

/** Reports the corruption that the marker describes. Older versions wrote a marker without a message. */
export function readCorruptionMarker(deps: GroupDeps, done: StoreDone<never>): void {
  readWholeFile(deps.disk, corruptionMarkerPath(deps.group), (read) => {
    const bytes = read.ok ? read.value : undefined;
    const text = bytes === undefined || bytes.length < 2 ? undefined : decodeUtf8(bytes);
    const message =
      text ?? `${groupFolder(deps.group)}: corruption was detected when the node last ran`;
    done({ ok: false, failure: { code: "damaged", message } });
  });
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
