/**
 * The scrub's checks of one Raft group's files: its checkpoint, the file `current`, the headers of its body segments,
 * and the files that its replica has registered.
 *
 * A corrupt checkpoint is only marked here. The replica takes the checkpoint that replaces it, so a replica that has
 * stopped never writes its state.
 */
import type { Crc32 } from "@kqueuey/base";
import type { ScrubbedFile } from "../api/store-types.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { currentPath } from "../checkpoint/current-generation.ts";
import type { Generation } from "../checkpoint/generation.ts";
import { checkManifest, type ManifestFile } from "../checkpoint/manifest.ts";
import { UnitStream } from "../checkpoint/unit-stream.ts";
import {
  encodeFileHeader,
  FILE_HEADER_BYTES,
  type FileIdentity,
  isHeaderCorrupt,
} from "../io/file-header.ts";
import { failureOf, readFileRange, readWholeFile, runSteps } from "../io/files.ts";
import { corruptionFailure, type StoreFailure } from "../io/store-result.ts";
import {
  type FileCheck,
  type FileCheckDeps,
  READ_BYTES_MAX,
  wholeFileCheck,
} from "./file-scrub.ts";

/** Dependencies of `groupFileChecks`. `isStopped` must also be true while a snapshot is replacing the generation. */
export interface GroupFileDeps extends FileCheckDeps {
  readonly crc32: Crc32;
  readonly generation: Generation;
  readonly source: SegmentSource;
  readonly fileLists: readonly (() => readonly ScrubbedFile[])[];
  /** Atomically replaces the file `current`. */
  rewriteCurrent(): void;
  failed(failure: StoreFailure): void;
}

/** Checks the group's files until they are no longer in use. */
export function* groupFileChecks(deps: GroupFileDeps): Generator<FileCheck, void> {
  for (const check of allChecks(deps)) {
    if (deps.isStopped()) return;
    yield check;
  }
}

function* allChecks(deps: GroupFileDeps): Generator<FileCheck, void> {
  const { generation, source } = deps;
  const { group } = generation;
  yield headerCheck(deps, currentPath(group), {
    kind: "current",
    group,
    number: generation.number,
  });
  if (generation.meta !== undefined) yield manifestCheck(deps);
  for (const file of generation.pageFiles()) yield* pageChecks(deps, file);
  for (const { number } of source.bodySegments())
    yield headerCheck(deps, source.path(number), { kind: "bodies", group, number });
  for (const list of deps.fileLists) for (const file of list()) yield wholeFileCheck(deps, file);
}

function headerCheck(deps: GroupFileDeps, path: string, identity: FileIdentity): FileCheck {
  return (done) =>
    readFileRange(deps.disk, { path, position: 0, length: FILE_HEADER_BYTES }, (read) => {
      const finish = (): void => done(FILE_HEADER_BYTES);
      if (read.ok && !deps.isStopped() && isHeaderCorrupt(read.value, deps.crc32)) {
        deps.rewriting(corruptionFailure(path, "its header is corrupt"));
        rewriteHeader(deps, path, encodeFileHeader(identity, deps.crc32), finish);
        return;
      }
      if (!read.ok && read.failure.code === "damaged" && !deps.isStopped())
        replaceFile(deps, identity, read.failure);
      finish();
    });
}

/** Replaces a file that is missing or shorter than its header, unless compaction has just deleted it. */
function replaceFile(deps: GroupFileDeps, identity: FileIdentity, failure: StoreFailure): void {
  if (identity.kind === "current") {
    deps.rewriting(failure);
    deps.rewriteCurrent();
  } else if (deps.source.retire(identity.number)) deps.rewriting(failure);
}

/** Rewrites a header in place. It lies within one sector, so the write is atomic and needs no free space. */
function rewriteHeader(
  deps: GroupFileDeps,
  path: string,
  header: Uint8Array,
  done: () => void,
): void {
  const { disk } = deps;
  disk.open(path, { mode: "write" }, (opened) => {
    // Compaction may have deleted the file. Otherwise the next pass tries again.
    if (!opened.ok) {
      done();
      return;
    }
    const file = opened.value;
    // If a snapshot is being installed, the file that was opened may already name the next generation.
    if (deps.isStopped()) {
      disk.close(file, done);
      return;
    }
    runSteps(
      [
        (next) => disk.write(file, 0, [header], (written) => next(failureOf(written, path))),
        (next) => disk.sync(file, (synced) => next(failureOf(synced, path))),
      ],
      (failure) => {
        if (failure !== undefined) deps.failed(failure);
        disk.close(file, done);
      },
    );
  });
}

function manifestCheck({ disk, crc32, generation }: GroupFileDeps): FileCheck {
  const path = generation.manifestPath;
  return (done) =>
    readWholeFile(disk, path, (read) => {
      const bytes = read.ok ? read.value : undefined;
      const problem =
        bytes === undefined ? "is missing" : checkManifest(bytes, generation.group, crc32);
      if (problem !== undefined)
        generation.markCorrupt(read.ok ? corruptionFailure(path, problem) : read.failure);
      done(bytes?.length ?? 0);
    });
}

/** Checks what a restart checks: the file's length, its header and the units that the manifest references. */
function* pageChecks(deps: GroupFileDeps, file: ManifestFile): Generator<FileCheck, void> {
  const { disk, crc32, generation } = deps;
  const { folder, group, machineUnits, mapUnits } = generation;
  let isFinished = false;
  const failed = (failure: StoreFailure): void => {
    isFinished = true;
    // A later checkpoint may have deleted the file.
    if (generation.pageFiles().some(({ number }) => number === file.number))
      generation.markCorrupt(failure);
  };
  const lastByte = { path: generation.pagePath(file.number), position: file.bytes - 1, length: 1 };
  yield (done) =>
    readFileRange(disk, lastByte, (read) => {
      if (!read.ok) failed(read.failure);
      done(1);
    });
  const tables = [
    { kind: "machine", table: machineUnits },
    { kind: "map", table: mapUnits },
  ] as const;
  const pages = { disk, crc32, folder, group };
  const stream = UnitStream.of(pages, tables, (number) => number === file.number);
  const checkUnits: FileCheck = (done) =>
    stream.next(READ_BYTES_MAX, (read) => {
      const units = read.ok ? read.value : [];
      isFinished = units.length === 0;
      if (!read.ok) failed(read.failure);
      stream.close(() => done(units.reduce((sum, { record }) => sum + record.length, 0)));
    });
  const hasMore = (): boolean => !isFinished && generation.corruption === undefined;
  while (hasMore()) yield checkUnits;
}
