/**
 * Serves peers that request an intact copy of a Raft log entry or message body to repair their own. The data comes from
 * the entry cache or from disk, and only verified data is returned.
 */

import type {
  BodyRepairTarget,
  EntryRepairTarget,
  RepairResponse,
  RepairSource,
} from "../api/repair-peers.ts";
import type { VerifyDeps } from "../bodies/corruption-locator.ts";
import type { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryLocation, EntryMap } from "../bodies/entry-map.ts";
import { intactRead, verifyRead } from "../bodies/range-cache.ts";
import { findRecord, type VerifiedRead } from "../bodies/record-finder.ts";
import { IN_MEMORY, isBodySegment } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";

/** Dependencies for reading and verifying local entries. */
export interface RepairSourceDeps extends VerifyDeps {
  readonly map: EntryMap;
  readonly source: SegmentSource;
  /** The entry cache, or undefined while the group is being opened. */
  readonly cache: Pick<EntryCache, "get"> | undefined;
  /** The index of the latest checkpoint. A peer that lacks an entry up to this index can be sent a snapshot. */
  covered(): number;
}

type Done = (response: RepairResponse) => void;

/** Creates the function that serves repair requests from the local data. */
export function createRepairSource(deps: RepairSourceDeps): RepairSource {
  return (target, done) => {
    if (target.kind === "entry") serveEntry(deps, target, done);
    else serveBody(deps, target, done);
  };
}

/** Reads and verifies the data at a location. Returns undefined if the read fails. */
export function readVerified(
  deps: RepairSourceDeps,
  location: EntryLocation,
  done: (read: VerifiedRead | undefined) => void,
): void {
  deps.source.read(location, (read) =>
    done(read.ok ? verifyRead(deps, location, read.value) : undefined),
  );
}

function serveEntry(deps: RepairSourceDeps, target: EntryRepairTarget, done: Done): void {
  const { entry, length, crc } = target;
  const cached = deps.cache?.get(entry)?.data;
  if (cached !== undefined) {
    const isSame = cached.length === length && deps.crc32(cached) === crc;
    done(isSame ? cached : undefined);
    return;
  }
  const location = deps.map.locate(entry);
  const isPresent = location !== undefined && location.segment !== IN_MEMORY;
  if (
    !isPresent ||
    isBodySegment(location.segment) ||
    location.length !== length ||
    location.crc !== crc
  ) {
    done(undefined);
    return;
  }
  readVerified(deps, location, (read) => {
    if (read?.isIntact === true) done(read.bytes);
    else done(entry > deps.covered() ? "lost" : undefined);
  });
}

function serveBody(deps: RepairSourceDeps, target: BodyRepairTarget, done: Done): void {
  const { entry, offset } = target;
  const location = deps.map.locate(entry);
  // Only applied entries are identical on every replica.
  if (location === undefined || deps.map.counts(entry).total === 0) {
    done(undefined);
    return;
  }
  const respond = (read: VerifiedRead | undefined, at: EntryLocation): void => {
    const ref = { entry, offset };
    const found =
      read === undefined ? undefined : findRecord(deps, { ref, location: at }, () => read);
    done(found?.kind === "record" ? found.record : undefined);
  };
  const cached = deps.cache?.get(entry)?.data;
  if (cached !== undefined) {
    respond(intactRead(cached), { ...location, segment: IN_MEMORY });
  } else if (location.segment === IN_MEMORY) done(undefined);
  else readVerified(deps, location, (read) => respond(read, location));
}
