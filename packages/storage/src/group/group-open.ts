/**
 * Recovers a Raft group's state at startup. It finds the current generation (the numbered directory that holds the
 * group's state), loads the checkpoint in it, and attaches the Raft log that was recovered from the WAL.
 *
 * The group never continues from a partial state. If anything is corrupt, it starts empty (see corruption-reset.ts).
 */
import type { GroupDeps } from "../api/group-deps.ts";
import { markerGeneration, readCurrent, writeCurrent } from "../checkpoint/current-generation.ts";
import { generationFolder, groupFolder } from "../checkpoint/generation.ts";
import { loadGeneration } from "../checkpoint/load-generation.ts";
import type { DirectoryEntry } from "../io/disk.ts";
import { numberInName } from "../io/file-header.ts";
import { makeFolder, runSteps } from "../io/files.ts";
import { diskFailure, type StoreDone, type StoreFailure } from "../io/store-result.ts";
import type { RecoveredGroup } from "../wal/types.ts";
import { readCorruptionMarker, resetAfterCorruption } from "./corruption-reset.ts";
import { joinLog, type OpenedGroup } from "./log-recovery.ts";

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
    const read = names.some(({ name }) => name === "damaged") ? readCorruptionMarker : readCurrent;
    read(deps, (current) => {
      if (!current.ok) {
        resetAfterCorruption(deps, { log: context.log, names, failure: current.failure }, done);
        return;
      }
      const number = Math.max(1, current.value, markerGeneration(deps, context.log));
      openGeneration(deps, { context, names, number, isCurrent: number === current.value }, done);
    });
  });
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
    if (failure.code === "damaged")
      resetAfterCorruption(deps, { log: context.log, names, failure }, done);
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
