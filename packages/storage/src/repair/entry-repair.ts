/**
 * Repairs the corrupt data of a log entry by fetching it from a peer and rewriting it in place in the WAL. The entry's
 * length and checksum are known, so only the original data can be accepted and written.
 */
import type { LogIndex } from "@kqueuey/base";
import type { RepairPeers } from "../api/repair-peers.ts";
import type { EntryLocation } from "../bodies/entry-map.ts";
import type { VerifiedRead } from "../bodies/record-finder.ts";
import { IN_MEMORY, isBodySegment, segmentNumber } from "../bodies/segment-ledger.ts";
import { entryKindOf } from "../wal/placements.ts";
import type { SegmentId, Wal } from "../wal/types.ts";
import { type RepairSourceDeps, readVerified } from "./repair-source.ts";

/** Dependencies of `EntryRepairer`. */
export interface EntryRepairerDeps extends RepairSourceDeps {
  readonly wal: Pick<Wal, "repair">;
  /** Undefined if there are no peers to repair from. */
  readonly peers: RepairPeers | undefined;
}

/** Repairs whole entries in the WAL. */
export class EntryRepairer {
  readonly #deps: EntryRepairerDeps;

  constructor(deps: EntryRepairerDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the entry's data, repairing it if necessary. If no peer has it but only the contents of body records are
   * corrupt, returns the local data as it is, since only readers of those bodies are affected. Otherwise returns
   * undefined.
   */
  salvage(index: LogIndex, done: (data: Uint8Array | undefined) => void): void {
    const location = this.#deps.map.locate(index);
    if (
      location === undefined ||
      location.segment === IN_MEMORY ||
      isBodySegment(location.segment)
    ) {
      done(undefined);
      return;
    }
    readVerified(this.#deps, location, (read) => {
      if (read?.isIntact === true) {
        done(read.bytes);
        return;
      }
      const asIs = salvageable(location, read);
      // An entry that the checkpoint covers is not required, because the log can start after it.
      const isRequired = asIs === undefined && index > this.#deps.covered();
      const wanted = { index, location, isRequired };
      this.fetch(wanted, (data) => done(data ?? asIs));
    });
  }

  /** Fetches the data of a corrupt entry and rewrites it in the WAL, unless the entry has moved meanwhile. */
  fetch(
    wanted: {
      readonly index: LogIndex;
      readonly location: EntryLocation;
      readonly isRequired: boolean;
    },
    done: (data: Uint8Array | undefined) => void,
  ): void {
    const { index, location, isRequired } = wanted;
    const { peers, crc32, wal } = this.#deps;
    const { length, crc, position } = location;
    if (peers === undefined) {
      done(undefined);
      return;
    }
    const segment = segmentNumber(location.segment) as SegmentId;
    const where = `WAL segment ${segment} at offset ${position}`;
    const isValid = (data: Uint8Array): boolean => data.length === length && crc32(data) === crc;
    const entry = { kind: "entry", entry: index, length, crc } as const;
    peers.fetch({ target: entry, where, isRequired, isValid }, (data) => {
      const now = this.#deps.map.locate(index);
      const isPresent = now?.segment === location.segment && now.position === position;
      if (data === undefined || !isPresent) done(data);
      // The result is ignored: a failed write fails the WAL, which reports the error itself.
      else wal.repair({ segment, position }, data, () => done(data));
    });
  }
}

function salvageable(
  location: EntryLocation,
  read: VerifiedRead | undefined,
): Uint8Array | undefined {
  if (read?.corrupt === undefined || entryKindOf(location.kind) !== "commands") return undefined;
  return read.bytes;
}
