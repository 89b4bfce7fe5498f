/**
 * Extracts selected units (keyed pieces of the state machine's state) from a snapshot while its chunks stream past in
 * order. A backup uses this to count queues and messages without storing the snapshot.
 */
import { type Crc32, type GroupId, groupId } from "@kqueuey/base";
import type { CheckpointUnit } from "../api/store-types.ts";
import { decodeManifest } from "../checkpoint/manifest.ts";
import { checkUnitRecord, type UnitKind } from "../checkpoint/page-format.ts";
import type { UnitLocation } from "../checkpoint/unit-table.ts";
import type { SnapshotChunkLocation } from "./snapshot-root.ts";

interface PartialUnit extends UnitLocation {
  readonly key: number;
  /** Allocated when the first bytes of the unit arrive. */
  record: Uint8Array | undefined;
}

/** Reassembles and verifies the wanted units without storing the snapshot. */
export class UnitExtractor {
  readonly #crc32: Crc32;
  readonly #isWanted: (key: number) => boolean;
  readonly #take: (unit: CheckpointUnit) => void;
  readonly #kind: UnitKind;
  #manifest: Uint8Array = new Uint8Array(0);
  /** The incomplete wanted units, by page file number. */
  readonly #wanted = new Map<number, PartialUnit[]>();

  /** `take` receives each unit of the given kind whose key `isWanted` accepts. */
  constructor(
    crc32: Crc32,
    isWanted: (key: number) => boolean,
    take: (unit: CheckpointUnit) => void,
    kind: UnitKind = "machine",
  ) {
    this.#kind = kind;
    this.#crc32 = crc32;
    this.#isWanted = isWanted;
    this.#take = take;
  }

  /** Processes the next chunk of a group's snapshot. Snapshots may follow each other. Corrupt units are skipped. */
  feed(
    { file, position, length }: SnapshotChunkLocation,
    bytes: Uint8Array,
    group: GroupId = groupId(0),
  ): void {
    if (file.kind === "manifest") {
      if (position === 0) this.#manifest = new Uint8Array(file.length);
      this.#manifest.set(bytes, position);
      if (position + length === file.length) this.#readManifest(group);
    }
    if (file.kind !== "pages") return;
    const rest = (this.#wanted.get(file.number) ?? []).filter((unit) => {
      if (unit.position >= position + length) return true;
      unit.record ??= new Uint8Array(unit.length);
      const from = Math.max(position, unit.position);
      const end = Math.min(position + length, unit.position + unit.length);
      if (from < end) {
        unit.record.set(bytes.subarray(from - position, end - position), from - unit.position);
      }
      if (unit.position + unit.length > position + length) return true;
      const found = checkUnitRecord(unit.record, { ...unit, kind: this.#kind }, this.#crc32);
      if (found !== undefined) this.#take({ key: unit.key, bytes: found });
      return false;
    });
    this.#wanted.set(file.number, rest);
  }

  #readManifest(group: GroupId): void {
    const manifest = decodeManifest(this.#manifest, group, this.#crc32);
    this.#manifest = new Uint8Array(0);
    if ("problem" in manifest) return;
    const table = this.#kind === "machine" ? manifest.machineUnits : manifest.mapUnits;
    for (let row = 0; row < table.size; row++) {
      const key = table.keyAt(row);
      if (!this.#isWanted(key)) continue;
      const location = table.locationAt(row);
      const wanted = { ...location, key, record: undefined };
      const others = this.#wanted.get(location.file);
      if (others === undefined) this.#wanted.set(location.file, [wanted]);
      else others.push(wanted);
    }
  }
}
