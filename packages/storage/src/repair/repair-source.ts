/** Serves the repair requests of peers from the entry cache or from disk. It returns only verified data. */

import type { ProofPorts } from "../bodies/corruption-locator.ts";
import type { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryMap, EntryPlace } from "../bodies/entry-map.ts";
import { findRecord, type PlaceRead } from "../bodies/record-finder.ts";
import { checkPlace } from "../bodies/run-cache.ts";
import { IN_MEMORY, isBodySegment } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import type {
  BodyRepairTarget,
  EntryRepairTarget,
  RepairResponse,
  RepairSource,
} from "./repair-peers.ts";

/** Dependencies for reading and verifying local entries. */
export interface LenderPorts extends ProofPorts {
  readonly map: EntryMap;
  readonly source: SegmentSource;
  /** The entry cache, or undefined while the group is being opened. */
  readonly cache: Pick<EntryCache, "get"> | undefined;
  /** The index of the latest checkpoint. A peer that lacks an entry up to this index can be sent a snapshot. */
  covered(): number;
}

type Done = (lent: RepairResponse) => void;

/** Creates the function that serves repair requests from the local data. */
export function makeLender(ports: LenderPorts): RepairSource {
  return (wanted, done) => {
    if (wanted.kind === "entry") serveEntry(ports, wanted, done);
    else serveBody(ports, wanted, done);
  };
}

/** Reads and verifies the data at a location. Returns undefined if the read fails. */
export function readPlace(
  ports: LenderPorts,
  place: EntryPlace,
  done: (read: PlaceRead | undefined) => void,
): void {
  ports.source.read(place, (read) =>
    done(read.ok ? checkPlace(ports, place, read.value) : undefined),
  );
}

function serveEntry(ports: LenderPorts, wanted: EntryRepairTarget, done: Done): void {
  const { entry, length, crc } = wanted;
  const cached = ports.cache?.get(entry)?.data;
  if (cached !== undefined) {
    const isSame = cached.length === length && ports.crc32(cached) === crc;
    done(isSame ? cached : undefined);
    return;
  }
  const place = ports.map.locate(entry);
  const isThere = place !== undefined && place.segment !== IN_MEMORY;
  if (!isThere || isBodySegment(place.segment) || place.length !== length || place.crc !== crc) {
    done(undefined);
    return;
  }
  readPlace(ports, place, (read) => {
    if (read?.isWhole === true) done(read.bytes);
    else done(entry > ports.covered() ? "lost" : undefined);
  });
}

function serveBody(ports: LenderPorts, wanted: BodyRepairTarget, done: Done): void {
  const { entry, offset } = wanted;
  const place = ports.map.locate(entry);
  // Only applied entries are identical on every replica.
  if (place === undefined || ports.map.counts(entry).born === 0) {
    done(undefined);
    return;
  }
  const respond = (read: PlaceRead | undefined, at: EntryPlace): void => {
    const ref = { entry, offset };
    const found =
      read === undefined ? undefined : findRecord(ports, { ref, place: at }, () => read);
    done(found?.kind === "record" ? found.record : undefined);
  };
  const cached = ports.cache?.get(entry)?.data;
  if (cached !== undefined) {
    const read = { bytes: cached, isWhole: true, damaged: new Set<number>(), table: undefined };
    respond(read, { ...place, segment: IN_MEMORY });
  } else if (place.segment === IN_MEMORY) done(undefined);
  else readPlace(ports, place, (read) => respond(read, place));
}
