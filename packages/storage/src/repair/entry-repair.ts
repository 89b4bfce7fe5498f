/**
 * Repairs the corrupt data of a log entry by fetching it from a peer and rewriting it in place in the WAL. The entry's
 * length and checksum are known, so only the original data can be accepted and written.
 */
import type { LogIndex } from "@kqueuey/base";
import type { EntryPlace } from "../bodies/entry-map.ts";
import type { PlaceRead } from "../bodies/record-finder.ts";
import { IN_MEMORY, isBodySegment, segmentNumber } from "../bodies/segment-ledger.ts";
import { entryKindOf } from "../wal/placements.ts";
import type { SegmentId, Wal } from "../wal/types.ts";
import type { RepairPeers } from "./repair-peers.ts";
import { type LenderPorts, readPlace } from "./repair-source.ts";

/** Dependencies of `EntryRepairer`. */
export interface EntryMenderPorts extends LenderPorts {
  readonly wal: Pick<Wal, "mend">;
  /** Undefined if there are no peers to repair from. */
  readonly copies: RepairPeers | undefined;
}

/** Repairs whole entries in the WAL. */
export class EntryMender {
  readonly #ports: EntryMenderPorts;

  constructor(ports: EntryMenderPorts) {
    this.#ports = ports;
  }

  /**
   * Returns the entry's data, repairing it if necessary. If no peer has it but only the contents of body records are
   * corrupt, returns the local data as it is, since only readers of those bodies are affected. Otherwise returns
   * undefined.
   */
  salvage(index: LogIndex, done: (data: Uint8Array | undefined) => void): void {
    const place = this.#ports.map.locate(index);
    if (place === undefined || place.segment === IN_MEMORY || isBodySegment(place.segment)) {
      done(undefined);
      return;
    }
    readPlace(this.#ports, place, (read) => {
      if (read?.isWhole === true) {
        done(read.bytes);
        return;
      }
      const asIs = salvageable(place, read);
      // An entry that the checkpoint covers is not required, because the log can start after it.
      const isVital = asIs === undefined && index > this.#ports.covered();
      const wanted = { index, place, isVital };
      this.fetch(wanted, (data) => done(data ?? asIs));
    });
  }

  /** Fetches the data of a corrupt entry and rewrites it in the WAL, unless the entry has moved meanwhile. */
  fetch(
    wanted: { readonly index: LogIndex; readonly place: EntryPlace; readonly isVital: boolean },
    done: (data: Uint8Array | undefined) => void,
  ): void {
    const { index, place, isVital: isRequired } = wanted;
    const { copies, crc32, wal } = this.#ports;
    const { length, crc, position } = place;
    if (copies === undefined) {
      done(undefined);
      return;
    }
    const segment = segmentNumber(place.segment) as SegmentId;
    const where = `WAL segment ${segment} at offset ${position}`;
    const isValid = (data: Uint8Array): boolean => data.length === length && crc32(data) === crc;
    const entry = { kind: "entry", entry: index, length, crc } as const;
    copies.fetch({ target: entry, where, isRequired, isValid }, (data) => {
      const now = this.#ports.map.locate(index);
      const isThere = now?.segment === place.segment && now.position === position;
      if (data === undefined || !isThere) done(data);
      // The result is ignored: a failed write fails the WAL, which reports the error itself.
      else wal.repair({ segment, position }, data, () => done(data));
    });
  }
}

function salvageable(place: EntryPlace, read: PlaceRead | undefined): Uint8Array | undefined {
  if (read?.damaged === undefined || entryKindOf(place.kind) !== "commands") return undefined;
  return read.bytes;
}
