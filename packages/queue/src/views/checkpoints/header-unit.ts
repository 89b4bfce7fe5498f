/** Writes and reads the header unit of a checkpoint. */

import { ByteReader, type ByteWriter, equalBytes } from "@kqueuey/base";
import type { MatchVector } from "../../format/entries/entry.ts";
import { decodeMatchVector } from "../../format/entries/entry.ts";
import type { QueueId } from "../../format/ids.ts";
import { isKnownLevel, rulesOf } from "../../format/level-rules.ts";
import { CLUSTER_TIME_END, DELETED_QUEUES_MAX, ENTRY_INDEX_END } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { TrackedUnit, UNIT_KIND, unitKey } from "../../state/units/units.ts";
import { decodeGroupsHeader, encodeGroupsHeader } from "./groups-header.ts";

/** The header version of a cluster above feature level 1, which also stores the level. */
const LEVELLED_HEADER_VERSION = 2;
/**
 * The header version until a restore is complete, which also stores the backup's id. Older versions must not load such
 * a checkpoint, because they would not advance the counters.
 */
const RESTORED_HEADER_VERSION = 3;
/** The header version of a cluster with data groups, which also stores the layout. An empty backup id means none. */
const GROUPS_HEADER_VERSION = 4;

/** The state that belongs to no other unit: times, counters and the chain hash. Every checkpoint includes it. */
export class HeaderUnit extends TrackedUnit {
  readonly key: number = unitKey(UNIT_KIND.header, 0);
  readonly #core: Core;

  constructor(core: Core) {
    super();
    this.#core = core;
  }

  encode(writer: ByteWriter): void {
    const core = this.#core;
    const version = headerVersionOf(core);
    writer.u8(version);
    writer.u16(core.group);
    writer.u53(core.appliedIndex);
    writer.u48(core.now);
    writer.u48(core.wall);
    writer.u32(core.chain.first);
    writer.u32(core.chain.second);
    writer.u53(core.nextUnit);
    writer.u48(core.catalogue.nextQueueId);
    writer.u48(core.retentionSecond + 1);
    core.requests.encodeHeader(writer);
    writer.u8(core.secret === undefined ? 0 : 1);
    if (core.secret !== undefined) writer.raw(core.secret);
    writer.u16(core.deletedQueues.length);
    for (const id of core.deletedQueues) writer.u48(id);
    encodeMatches(writer, core.matchVector ?? []);
    if (version >= LEVELLED_HEADER_VERSION) writer.u8(core.rules.level);
    if (version >= RESTORED_HEADER_VERSION) writer.text(core.restoredFrom ?? "");
    if (core.rules.retentionSkipsOutages) core.retentionClock.encode(writer);
    if (core.rules.marksWorkerLeases) writer.u48(core.graceStartMs);
    if (core.rules.storesKeyDigests) core.requests.keyDigests.encode(writer);
    if (version >= GROUPS_HEADER_VERSION) encodeGroupsHeader(writer, core);
  }
}

function headerVersionOf(core: Core): number {
  const { headerVersion } = core.rules;
  if (core.layout !== undefined || core.createdBelow > 0 || !core.transfers.isUnused)
    return Math.max(headerVersion, GROUPS_HEADER_VERSION);
  if (core.restoredFrom !== undefined) return Math.max(headerVersion, RESTORED_HEADER_VERSION);
  return headerVersion;
}

function encodeMatches(writer: ByteWriter, vector: MatchVector): void {
  writer.u8(vector.length);
  for (const match of vector) {
    writer.u16(match.node);
    writer.u32(match.incarnation);
    writer.u48(match.boot);
    writer.u48(match.match);
  }
}

/**
 * Decodes the header and checks that it re-encodes to the same bytes. This check also rejects the header of another
 * Raft group.
 */
export function decodeHeader(core: Core, bytes: Uint8Array): boolean {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  reader.skip(2);
  core.appliedIndex = reader.u53();
  core.now = reader.u48();
  core.wall = reader.u48();
  core.chain.restore(reader.u32(), reader.u32());
  core.nextUnit = reader.u53();
  core.catalogue.nextQueueId = reader.u48();
  core.retentionSecond = reader.u48() - 1;
  core.requests.decodeHeader(reader);
  if (reader.u8() === 1) core.secret = reader.raw(32).slice();
  const deleted = reader.u16();
  if (deleted > DELETED_QUEUES_MAX) return false;
  for (let i = 0; i < deleted; i++) core.deletedQueues.push(reader.u48() as QueueId);
  const vector = decodeMatchVector(reader);
  const level = version >= LEVELLED_HEADER_VERSION ? reader.u8() : 1;
  if (!isKnownLevel(level)) return false;
  core.rules = rulesOf(level);
  if (version >= RESTORED_HEADER_VERSION) core.restoredFrom = reader.text() || undefined;
  if (core.rules.retentionSkipsOutages) core.retentionClock.decode(reader);
  if (core.rules.marksWorkerLeases) core.graceStartMs = reader.u48();
  if (core.rules.storesKeyDigests) core.requests.keyDigests.decode(reader);
  else core.requests.resetKeyDigests();
  core.requests.startArchive();
  if (version >= GROUPS_HEADER_VERSION) decodeGroupsHeader(reader, core);
  core.matchVector = vector?.length === 0 ? undefined : vector;
  const reencoded = new HeaderUnit(core);
  return (
    reader.ok &&
    // At least one more entry must be possible.
    core.appliedIndex < ENTRY_INDEX_END - 1 &&
    core.now < CLUSTER_TIME_END &&
    core.graceStartMs <= core.now &&
    core.nextUnit > 0 &&
    core.catalogue.nextQueueId > 0 &&
    equalBytes(core.units.bytesOf(reencoded), bytes)
  );
}
