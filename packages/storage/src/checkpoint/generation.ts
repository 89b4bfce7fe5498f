/**
 * Tracks the latest durable checkpoint of a Raft group: its manifest, and the page files that hold the checkpoint's
 * data. These files live in a numbered directory called a generation. Each installed snapshot starts a new generation.
 */
import type { GroupId } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import type { CheckpointMeta } from "../api/store-types.ts";
import type { Disk } from "../io/disk.ts";
import { numberedName } from "../io/file-header.ts";
import type { StoreFailure } from "../io/store-result.ts";
import type { Manifest, ManifestFile } from "./manifest.ts";
import { type UnitDelta, UnitTable } from "./unit-table.ts";

/** A page file that the latest manifest references. */
interface PageFile {
  readonly bytes: number;
  live: number;
}

/** The in-memory view of a generation's latest durable checkpoint. */
export class Generation {
  readonly group: GroupId;
  readonly number: number;
  /** Path of the generation's directory. */
  readonly folder: string;
  machineUnits: UnitTable = new UnitTable();
  mapUnits: UnitTable = new UnitTable();
  /** The index of the last corrupt entry that the scrub has found. A restart needs it until a checkpoint covers it. */
  lastCorruptEntry = 0;
  /** Whether the next checkpoint must share no file with this one, because of corruption or for erasure. */
  isRewriteDue = false;
  /** Called when the checkpoint is first found to be corrupt. */
  onCorruption: ((corruption: StoreFailure) => void) | undefined;
  #corruption: StoreFailure | undefined;
  #meta: CheckpointMeta | undefined;
  #sequence = 0;
  #pageFiles = new Map<number, PageFile>();
  readonly #pins = new Map<number, number>();
  /** Page files that no manifest references, to be deleted once they are unpinned. */
  #garbage: number[] = [];
  #nextPage: number;

  /** `nextPage` must be greater than the number of every page file in the directory. */
  constructor(location: { readonly group: GroupId; readonly number: number }, nextPage = 1) {
    this.group = location.group;
    this.number = location.number;
    this.folder = generationFolder(location.group, location.number);
    this.#nextPage = nextPage;
  }

  /** Metadata of the latest durable manifest, or undefined before the first checkpoint. */
  get meta(): CheckpointMeta | undefined {
    return this.#meta;
  }
  /** Sequence number of the latest durable manifest, or 0 before the first checkpoint. */
  get sequence(): number {
    return this.#sequence;
  }
  get manifestPath(): string {
    return `${this.folder}/manifest`;
  }

  /** Why a restart could not load the checkpoint, or undefined if no corruption is known. */
  get corruption(): StoreFailure | undefined {
    return this.#corruption;
  }

  /** Records that the checkpoint must be replaced by one that shares no file with it. */
  markCorrupt(corruption: StoreFailure): void {
    if (this.#corruption !== undefined) return;
    this.#corruption = corruption;
    this.isRewriteDue = true;
    this.onCorruption?.(corruption);
  }

  pagePath(number: number): string {
    return `${this.folder}/${numberedName("pages", number)}`;
  }

  takePageNumber(): number {
    return this.#nextPage++;
  }

  /** Initialises the generation from a manifest that was read from disk. */
  adopt(manifest: Manifest): void {
    this.#meta = manifest.meta;
    this.#sequence = manifest.sequence;
    this.machineUnits = manifest.machineUnits;
    this.mapUnits = manifest.mapUnits;
    this.#pageFiles = new Map();
    for (const file of manifest.pageFiles) {
      this.#pageFiles.set(file.number, { bytes: file.bytes, live: 0 });
      this.#nextPage = Math.max(this.#nextPage, file.number + 1);
    }
    for (const table of [this.machineUnits, this.mapUnits]) {
      for (let row = 0; row < table.size; row++) {
        const file = must(
          this.#pageFiles.get(table.fileAt(row)),
          "the manifest lists the unit's page file",
        );
        file.live += table.lengthAt(row);
      }
    }
  }

  /**
   * Returns the existing page files, each with the number of bytes that would still be referenced after applying the
   * two deltas.
   */
  liveWith(machine: UnitDelta, map: UnitDelta): Map<number, { bytes: number; live: number }> {
    const result = new Map<number, { bytes: number; live: number }>();
    for (const [number, file] of this.#pageFiles) result.set(number, { ...file });
    const pairs = [
      { table: this.machineUnits, delta: machine },
      { table: this.mapUnits, delta: map },
    ];
    for (const { table, delta } of pairs) {
      const hide = (key: number): void => {
        const location = table.get(key);
        if (location === undefined) return;
        must(result.get(location.file), "the manifest lists the unit's page file").live -=
          location.length;
      };
      for (const key of delta.locations.keys()) hide(key);
      for (const key of delta.removed) hide(key);
    }
    return result;
  }

  /** Applies the deltas after a new manifest, which references `files`, has become durable. */
  publish(
    manifest: { readonly sequence: number; readonly meta: CheckpointMeta },
    files: readonly ManifestFile[],
    deltas: { readonly machine: UnitDelta; readonly map: UnitDelta },
  ): void {
    const live = this.liveWith(deltas.machine, deltas.map);
    deltas.machine.applyTo(this.machineUnits);
    deltas.map.applyTo(this.mapUnits);
    const named = new Map<number, PageFile>();
    for (const file of files) {
      named.set(file.number, { bytes: file.bytes, live: live.get(file.number)?.live ?? 0 });
    }
    for (const delta of [deltas.machine, deltas.map]) {
      for (const location of delta.locations.values()) {
        must(named.get(location.file), "the manifest lists the unit's page file").live +=
          location.length;
      }
    }
    for (const number of this.#pageFiles.keys()) {
      if (!named.has(number)) this.#garbage.push(number);
    }
    if (!files.some(({ number }) => this.#pageFiles.has(number))) {
      this.#corruption = undefined;
      this.isRewriteDue = false;
    }
    this.#pageFiles = named;
    this.#meta = manifest.meta;
    this.#sequence = manifest.sequence;
  }

  pageFiles(): readonly ManifestFile[] {
    return [...this.#pageFiles].map(([number, file]) => ({ number, bytes: file.bytes }));
  }

  /** Keeps a page file on disk until `unpin`. */
  pin(number: number): void {
    this.#pins.set(number, (this.#pins.get(number) ?? 0) + 1);
  }

  unpin(number: number): void {
    const count = must(this.#pins.get(number), "a pinned page file") - 1;
    if (count === 0) this.#pins.delete(number);
    else this.#pins.set(number, count);
  }

  /** Deletes page files that are unreferenced and unpinned. A failed deletion is retried at the next start. */
  collect(disk: Disk): void {
    const kept: number[] = [];
    for (const number of this.#garbage) {
      if (this.#pins.has(number)) kept.push(number);
      else disk.remove(this.pagePath(number), () => undefined);
    }
    this.#garbage = kept;
  }
}

/** The directory for everything that a group stores outside the WAL. */
export function groupFolder(group: GroupId): string {
  return `groups/${String(group).padStart(5, "0")}`;
}

/** The directory of one generation of a group. */
export function generationFolder(group: GroupId, number: number): string {
  return `${groupFolder(group)}/${numberedName("gen", number)}`;
}
