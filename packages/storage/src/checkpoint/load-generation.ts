/**
 * Loads a Raft group's latest checkpoint from its generation (the numbered directory that holds the group's state): the
 * manifest, page files, entry map and body segments. Loading is all or nothing: a missing or altered file is reported
 * as corruption.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import type { CheckpointUnit } from "../api/store-types.ts";
import { EntryMap } from "../bodies/entry-map.ts";
import { isBodySegment, segmentNumber } from "../bodies/segment-ledger.ts";
import { SegmentSource } from "../bodies/segment-source.ts";
import type { DirectoryEntry, Disk } from "../io/disk.ts";
import { numberedName, numberInName } from "../io/file-header.ts";
import { readWholeFile } from "../io/files.ts";
import {
  corruptionFailure,
  diskFailure,
  type StoreDone,
  type StoreFailure,
} from "../io/store-result.ts";
import type { Wal } from "../wal/types.ts";
import { Generation } from "./generation.ts";
import { decodeManifest, type Manifest } from "./manifest.ts";
import { UnitStream } from "./unit-stream.ts";
import type { UnitTable } from "./unit-table.ts";

/** Bytes of units read at a time. */
const READ_BYTES = 1024 * 1024;

/** Dependencies of `loadGeneration`. */
export interface LoadDeps {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly wal: Wal;
  readonly group: GroupId;
}

/** A generation with its entry map and body segments. */
export interface LoadedGeneration {
  readonly generation: Generation;
  readonly map: EntryMap;
  readonly source: SegmentSource;
}

/** Loads a generation whose directory exists. If there is no manifest, the generation is empty. */
export function loadGeneration(
  deps: LoadDeps,
  which: {
    readonly number: number;
    /**
     * True while a snapshot is being received into this generation. The snapshot's root file is then kept, so that the
     * transfer can resume.
     */
    readonly receiving: boolean;
  },
  done: StoreDone<LoadedGeneration>,
): void {
  const { disk, group } = deps;
  const { number } = which;
  const { folder } = new Generation({ group, number });
  disk.list(folder, (listed) => {
    if (!listed.ok) {
      done({ ok: false, failure: diskFailure(listed.error, folder) });
      return;
    }
    const files = listed.value.filter((file) => !which.receiving || file.name !== "snapshot");
    const generation = new Generation({ group, number }, highest("pages", files) + 1);
    const source = new SegmentSource({ folder, ...deps }, highest("bodies", files) + 1);
    const loaded = { generation, source, map: new EntryMap(0) };
    readManifest(deps, generation, (read) => {
      if (!read.ok) done(read);
      else if (read.value === undefined) {
        removeOrphanFiles(disk, { folder, files, manifest: undefined });
        done({ ok: true, value: loaded });
      } else loadContents(deps, { ...loaded, files, manifest: read.value }, done);
    });
  });
}

function highest(kind: "pages" | "bodies", files: readonly DirectoryEntry[]): number {
  let number = 0;
  for (const file of files) number = Math.max(number, numberInName(kind, file.name) ?? 0);
  return number;
}

function readManifest(
  deps: LoadDeps,
  generation: Generation,
  done: StoreDone<Manifest | undefined>,
): void {
  const path = generation.manifestPath;
  readWholeFile(deps.disk, path, (read) => {
    if (!read.ok || read.value === undefined) {
      done(read.ok ? { ok: true, value: undefined } : read);
      return;
    }
    const manifest = decodeManifest(read.value, deps.group, deps.crc32);
    if ("problem" in manifest)
      done({ ok: false, failure: corruptionFailure(path, manifest.problem) });
    else done({ ok: true, value: manifest });
  });
}

function loadContents(
  deps: LoadDeps,
  found: LoadedGeneration & {
    readonly files: readonly DirectoryEntry[];
    readonly manifest: Manifest;
  },
  done: StoreDone<LoadedGeneration>,
): void {
  const { generation, source, map, files, manifest } = found;
  const { folder } = generation;
  const lengths = new Map(files.map((file) => [file.name, file.bytes]));
  for (const { number, bytes } of manifest.pageFiles) {
    const name = numberedName("pages", number);
    const problem = lengthProblem(lengths.get(name), bytes);
    if (problem === undefined) continue;
    done({ ok: false, failure: corruptionFailure(`${folder}/${name}`, problem) });
    return;
  }
  for (const { number, bytes } of manifest.bodySegments) {
    // A missing body segment is harmless if it had no live bodies, which is checked below.
    const problem = lengthProblem(lengths.get(numberedName("bodies", number)), bytes);
    if (problem === undefined) source.addBodySegment(number, bytes);
  }
  removeOrphanFiles(deps.disk, { folder, files, manifest });
  generation.adopt(manifest);
  const take = (unit: CheckpointUnit): string | undefined =>
    map.loadChunk(unit.key, unit.bytes)
      ? undefined
      : `chunk ${unit.key} of the entry map is corrupt`;
  loadUnits(deps, { generation, kind: "map", table: manifest.mapUnits }, take, (failure) => {
    const missing = failure ?? missingSegment(map, source, folder);
    if (missing === undefined) done({ ok: true, value: { generation, map, source } });
    else done({ ok: false, failure: missing });
  });
}

function lengthProblem(actual: number | undefined, stated: number): string | undefined {
  if (actual === undefined) return "is missing";
  return actual < stated ? `has ${actual} bytes instead of ${stated}` : undefined;
}

/** Returns a failure if the entry map references a segment that does not exist. */
function missingSegment(
  map: EntryMap,
  source: SegmentSource,
  folder: string,
): StoreFailure | undefined {
  for (const ref of map.ledger.refs()) {
    if (source.has(ref)) continue;
    const number = segmentNumber(ref);
    const name = isBodySegment(ref) ? numberedName("bodies", number) : `WAL segment ${number}`;
    return corruptionFailure(folder, `${name} has live bodies but is missing or truncated`);
  }
  return undefined;
}

/** Deletes files that the manifest does not reference. They are left over from work that a crash interrupted. */
function removeOrphanFiles(
  disk: Disk,
  found: {
    readonly folder: string;
    readonly files: readonly DirectoryEntry[];
    readonly manifest: Manifest | undefined;
  },
): void {
  const named = new Set<string>();
  for (const file of found.manifest?.pageFiles ?? []) named.add(numberedName("pages", file.number));
  for (const file of found.manifest?.bodySegments ?? []) {
    named.add(numberedName("bodies", file.number));
  }
  for (const { name } of found.files) {
    const ours =
      numberInName("pages", name) !== undefined ||
      numberInName("bodies", name) !== undefined ||
      name === "snapshot" ||
      name.endsWith(".tmp");
    if (ours && !named.has(name)) disk.remove(`${found.folder}/${name}`, () => undefined);
  }
}

/**
 * Reads and verifies each checkpoint unit in the table and passes it to `take`, which may reject the unit by returning
 * a reason.
 */
export function loadUnits(
  deps: { readonly disk: Disk; readonly crc32: Crc32 },
  from: {
    readonly generation: Generation;
    readonly kind: "machine" | "map";
    readonly table: UnitTable;
  },
  take: (unit: CheckpointUnit) => string | undefined,
  done: (failure: StoreFailure | undefined) => void,
): void {
  const { folder, group } = from.generation;
  const { kind, table } = from;
  const stream = UnitStream.of({ ...deps, folder, group }, [{ kind, table }]);
  const next = (): void =>
    stream.next(READ_BYTES, (read) => {
      if (!read.ok || read.value.length === 0) {
        done(read.ok ? undefined : read.failure);
        return;
      }
      for (const unit of read.value) {
        const problem = take(unit);
        if (problem === undefined) continue;
        stream.close(() => done(corruptionFailure(folder, problem)));
        return;
      }
      next();
    });
  next();
}
