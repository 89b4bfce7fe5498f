/** The two records of which generation holds a group's state: the file `current`, and the WAL's snapshot marker. */

import { ByteReader, type GroupId } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import { checkFileHeader, encodeFileHeader, numberInName } from "../io/file-header.ts";
import { readWholeFile, type StepDone, writeWholeFile } from "../io/files.ts";
import { corruptionFailure, type StoreDone } from "../io/store-result.ts";
import type { RecoveredGroup } from "../wal/types.ts";
import { groupFolder } from "./generation.ts";

/** Reads the current generation's number, which is 0 if there is none yet. */
export function readCurrent(deps: GroupDeps, done: StoreDone<number>): void {
  const path = currentPath(deps.group);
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

/** Makes `number` the current generation, durably. */
export function writeCurrent(deps: GroupDeps, number: number, done: StepDone): void {
  const identity = { kind: "current", group: deps.group, number } as const;
  const bytes = encodeFileHeader(identity, deps.crc32);
  const { disk, reserve } = deps;
  writeWholeFile(disk, { path: currentPath(deps.group), bytes, reserve }, done);
}

/** Returns the generation that the WAL's snapshot marker names, or 0 if there is none. */
export function markerGeneration(deps: GroupDeps, log: RecoveredGroup | undefined): number {
  const directory = log?.snapshotMarker?.directory;
  const prefix = `${groupFolder(deps.group)}/`;
  if (directory === undefined || !directory.startsWith(prefix)) return 0;
  return numberInName("gen", directory.slice(prefix.length)) ?? 0;
}

/** The file that names the current generation. */
export function currentPath(group: GroupId): string {
  return `${groupFolder(group)}/current`;
}
