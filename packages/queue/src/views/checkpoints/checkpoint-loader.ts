/**
 * Loads a checkpoint of the queue state machine. A checkpoint consists of units, which are separately encoded parts of
 * the state (see units.ts). This file defines the header unit and the loader that rebuilds a machine from all units.
 * For any input, loading ends either with a state that satisfies every invariant or with an error message.
 */

import { ByteReader, type ByteWriter, encodeUtf8, equalBytes } from "@kqueuey/base";
import { attachJob } from "../../apply/messages/job-index.ts";
import { trackEnqueueSecond } from "../../apply/messages/state-transitions.ts";
import { isInReadyHeap, retainTenant, tenantReady } from "../../apply/order/fair.ts";
import { linkLast } from "../../apply/order/fifo.ts";
import { linkToLane, type Slot } from "../../apply/outbox/outbox.ts";
import { updateBacklogMemory } from "../../apply/topics/backlog-limits.ts";
import { decodeMatchVector, type MatchVector } from "../../format/entries/entry.ts";
import { ID_END, type QueueId, type SessionId } from "../../format/ids.ts";
import { isKnownLevel, rulesOf } from "../../format/level-rules.ts";
import {
  CLUSTER_TIME_END,
  DELETED_QUEUES_MAX,
  ENTRY_INDEX_END,
  FAILURE_BYTES_MAX,
} from "../../format/limits.ts";
import { decodeJob } from "../../format/messages/job-record.ts";
import { decodeFlag } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { decodeFifoUnit, FIFO_UNIT } from "../../state/dedup/window-log.ts";
import { FairState } from "../../state/order/fair-state.ts";
import { decodeLease } from "../../state/pages/lease-plane.ts";
import { readNotification, setNotification } from "../../state/pages/notifications.ts";
import {
  BASE_WORDS,
  FLAG_BACKOFF,
  FLAG_FAILED,
  FLAG_LEASE,
  FLAG_ORIGIN,
  FLAG_REISSUED,
  JOB_PAGE_UNIT_VERSION,
  NOTIFICATION_PAGE_UNIT_VERSION,
  ORIGIN_WORDS,
  PAGE_SLOTS_MAX,
  PAGE_SLOTS_MIN,
  PAGE_UNIT_VERSION,
  STATE,
  STATE_MASK,
} from "../../state/pages/page.ts";
import { referenceTo } from "../../state/pages/page-pool.ts";
import { decodeReceivers } from "../../state/pages/page-receivers.ts";
import type { QueuePage } from "../../state/queue.ts";
import { decodeQueue, type QueueState } from "../../state/queue.ts";
import { RECORD_UNIT_VERSION } from "../../state/units/record-table.ts";
import { sortedEntries } from "../../state/units/sorted-entries.ts";
import { TrackedUnit, UNIT_KIND, unitKey } from "../../state/units/units.ts";
import { findViolation } from "../invariants/invariants.ts";
import { decodeGroupsHeader, encodeGroupsHeader } from "./groups-header.ts";
import { loadRecordUnit, restoreJobTimers } from "./load-jobs.ts";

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
 * Restores the state machine's data (`Core`) from a checkpoint, which consists of separately encoded parts called
 * units. Call `unit` for each part in any order, then call `finish`.
 */
export class CheckpointLoader {
  readonly #core: Core;
  #header: Uint8Array | undefined = undefined;
  /**
   * Chunks of request ids are buffered until the header is decoded, because the header says which of the two request
   * tables each chunk belongs to.
   */
  readonly #requests = new Map<number, Uint8Array>();
  readonly #sessions = new Map<number, Uint8Array>();
  readonly #queues = new Map<number, QueueState>();
  readonly #pages = new Map<number, QueuePage[]>();
  /** Group chunks and window log chunks are buffered until their queues are loaded. */
  readonly #fifo = new Map<number, Uint8Array>();
  readonly #keys = new Set<number>();

  constructor(core: Core) {
    this.#core = core;
  }

  unit(key: number, bytes: Uint8Array): string | undefined {
    if (!Number.isSafeInteger(key) || key < 0) return "a unit key is not a non-negative integer";
    if (this.#keys.has(key)) return `unit ${key} appears twice`;
    this.#keys.add(key);
    const kind = key % 8;
    const number = Math.floor(key / 8);
    const ok = this.#loadUnit(kind, number, bytes);
    return ok ? undefined : `unit ${key} is malformed`;
  }

  #loadUnit(kind: number, number: number, bytes: Uint8Array): boolean {
    const numbered = number > 0 && number < ID_END;
    switch (kind) {
      case UNIT_KIND.header:
        this.#header = bytes.slice();
        return number === 0;
      case UNIT_KIND.queue: {
        if (!numbered) return false;
        const queue = decodeQueue(number as QueueId, new ByteReader(bytes), this.#core);
        if (queue !== undefined) this.#queues.set(number, queue);
        return queue !== undefined;
      }
      case UNIT_KIND.catalogue:
        return numbered && this.#core.catalogue.load(number as QueueId, new ByteReader(bytes));
      case UNIT_KIND.page:
        return numbered && this.#loadPage(number, bytes);
      case UNIT_KIND.requests:
        this.#requests.set(number, bytes.slice());
        return numbered;
      case UNIT_KIND.moves:
        return numbered && this.#core.moves.load(number, new ByteReader(bytes));
      case UNIT_KIND.fifo:
        this.#fifo.set(number, bytes.slice());
        return numbered;
      case UNIT_KIND.session:
        this.#sessions.set(number, bytes.slice());
        return numbered;
      default:
        return false;
    }
  }

  /** Pages that arrive before their queue are buffered as bytes. */
  readonly #bufferedPages = new Map<number, Uint8Array>();

  #loadPage(number: number, bytes: Uint8Array): boolean {
    const reader = new ByteReader(bytes);
    reader.skip(1);
    const queue = this.#queues.get(reader.u48());
    if (!reader.ok) return false;
    if (queue === undefined) {
      this.#bufferedPages.set(number, bytes.slice());
      return true;
    }
    return this.#decodePage(number, bytes, queue);
  }

  #decodePage(number: number, bytes: Uint8Array, queue: QueueState): boolean {
    const page = decodePage(this.#core, { number, bytes, queue });
    if (page === undefined) return false;
    if (page.full) this.#core.pool.onClosed(page);
    // Shrink sparse pages immediately, because many of them at full size might not fit in memory.
    this.#core.pool.packSparse();
    const pages = this.#pages.get(queue.id);
    if (pages === undefined) this.#pages.set(queue.id, [page]);
    else pages.push(page);
    return true;
  }

  finish(): string | undefined {
    const core = this.#core;
    if (this.#header === undefined || !decodeHeader(core, this.#header)) {
      return "the header unit is missing or malformed";
    }
    const pageError = this.#finishPages();
    if (pageError !== undefined) return pageError;
    for (const [number, bytes] of sortedEntries(this.#requests)) {
      if (!core.requests.loadChunk(number, bytes)) return "a request ledger unit is malformed";
    }
    for (const [number, bytes] of this.#sessions) {
      if (!core.requests.loadSession(number as SessionId, bytes))
        return "a session unit is malformed";
    }
    for (const key of this.#keys) {
      const kind = key % 8;
      const counted =
        kind === UNIT_KIND.page || kind === UNIT_KIND.requests || kind === UNIT_KIND.fifo;
      if (counted && Math.floor(key / 8) >= core.nextUnit)
        return `unit ${key} has an unassigned number`;
    }
    return findViolation(core);
  }

  #finishPages(): string | undefined {
    const core = this.#core;
    for (const [number, bytes] of this.#bufferedPages) {
      const reader = new ByteReader(bytes, 1);
      const queue = this.#queues.get(reader.u48());
      if (queue === undefined) return "a page belongs to a missing queue";
      if (!this.#decodePage(number, bytes, queue)) return "a page unit is malformed";
    }
    // Load the groups first, because the messages are linked to them.
    for (const [number, bytes] of sortedEntries(this.#fifo)) {
      const load = bytes[0] === RECORD_UNIT_VERSION ? loadRecordUnit : loadFifoUnit;
      if (!load(core, this.#queues, number, bytes))
        return "a message group or FIFO unit is malformed";
    }
    for (const [id, queue] of this.#queues) {
      queue.saved = true;
      if (queue.deleted) core.remnants.set(id, queue);
      else core.addQueue(queue);
      const pages = (this.#pages.get(id) ?? []).sort((a, b) => a.firstSequence - b.firstSequence);
      let end = 1;
      for (const page of pages) {
        if (page.firstSequence < end) return "two pages overlap";
        end = page.firstSequence + page.used;
        const before = queue.pages.last();
        if (before?.full === false) core.pool.onClosed(before);
        queue.pages.push(page);
        core.pool.packSparse();
      }
      if (end > queue.nextSequence) return "a page includes unassigned sequence numbers";
    }
    return this.#link() ? undefined : "a message belongs to a missing group";
  }

  /** Rebuilds the structures derived from the slots: ready sets, deadlines, outbox order and retention bounds. */
  #link(): boolean {
    const core = this.#core;
    let first = core.now;
    for (const page of core.pool.all()) {
      for (let slot = 0; slot < page.used; slot++) {
        if (page.state(slot) === STATE.leased) first = Math.min(first, page.visibleAt(slot));
      }
    }
    core.wheel.start(first);
    for (const [id, queue] of this.#queues) {
      const outbox: Slot[] = [];
      for (const page of this.#pages.get(id) ?? []) {
        if (!linkPage(core, page, outbox)) return false;
      }
      queue.fifo?.groups.link();
      outbox.sort((a, b) => a.page.token(a.slot) - b.page.token(b.slot));
      for (const message of outbox) linkToLane(core, message);
      restoreJobTimers(core, queue);
      updateBacklogMemory(core, queue);
    }
    return true;
  }
}

/** Adds a chunk of groups, deduplication records or attempt records to its queue. Returns false if it is malformed. */
function loadFifoUnit(
  core: Core,
  queues: ReadonlyMap<number, QueueState>,
  number: number,
  bytes: Uint8Array,
): boolean {
  const reader = new ByteReader(bytes);
  const head = decodeFifoUnit(reader);
  const queue = queues.get(head?.queueId ?? 0);
  if (head === undefined || queue === undefined) return false;
  const { fifo } = queue;
  if (fifo === undefined) {
    if (head.content !== FIFO_UNIT.groups) return false;
    queue.fair ??= new FairState(core, queue.id);
    return queue.fair.tenants.load(number, reader);
  }
  if (head.content === FIFO_UNIT.groups) return fifo.groups.load(number, reader);
  const isAttempts = head.content === FIFO_UNIT.attempts;
  return (isAttempts ? fifo.attempts : fifo.deduplications).load(number, reader);
}

/** Links a page's messages into the derived structures. Returns false if a message's group is missing. */
function linkPage(core: Core, page: QueuePage, outbox: Slot[]): boolean {
  const queue = page.queue;
  const { fifo } = queue;
  for (let slot = 0; slot < page.used; slot++) {
    const state = page.state(slot);
    if (state === STATE.dead) continue;
    const second = page.enqueuedSecond(slot);
    page.oldestSecond = Math.min(page.oldestSecond, second);
    const job = page.job(slot);
    if (job !== undefined) attachJob(core, page, slot, job);
    if (fifo !== undefined) {
      const group = page.group(slot);
      if (!fifo.groups.has(group)) return false;
      if (state === STATE.outbox) fifo.groups.retain(group);
      else linkLast(core.pool, fifo, page, slot);
    } else if (!linkToTenant(page, slot)) return false;
    if (state === STATE.delayed) core.delays.insert(page, slot);
    else if (state === STATE.leased)
      core.wheel.insert(referenceTo(page, slot), page.visibleAt(slot));
    else if (state === STATE.outbox) outbox.push({ page, slot });
    else if (fifo === undefined && isInReadyHeap(page, slot)) tenantReady(page, slot);
    else page.setReady(slot, state === STATE.redelivered);
  }
  if (page.live > 0) trackEnqueueSecond(core, queue, page.oldestSecond);
  if (page.freshCount > 0) queue.pages.setReady(page, false, true);
  if (page.redeliveredCount > 0) queue.pages.setReady(page, true, true);
  return true;
}

/** Counts a message towards its message group in a standard queue. Returns false if the queue has no such group. */
function linkToTenant(page: QueuePage, slot: number): boolean {
  const { fair } = page.queue;
  const group = page.group(slot);
  if (group === 0) return true;
  if (fair === undefined || !fair.tenants.has(group)) return false;
  retainTenant(fair, page, slot);
  if (fair.tenants.parkedUntil(group) > 0) fair.parked.add(group);
  if (page.state(slot) === STATE.leased) fair.changeInFlight(group, 1);
  return true;
}

/**
 * Decodes the header and checks that it re-encodes to the same bytes. This check also rejects the header of another
 * Raft group.
 */
function decodeHeader(core: Core, bytes: Uint8Array): boolean {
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
  if (version >= GROUPS_HEADER_VERSION) decodeGroupsHeader(reader, core);
  core.matchVector = vector?.length === 0 ? undefined : vector;
  const reencoded = new HeaderUnit(core);
  return (
    reader.ok &&
    // At least one more entry must be possible.
    core.appliedIndex < ENTRY_INDEX_END - 1 &&
    core.now < CLUSTER_TIME_END &&
    core.nextUnit > 0 &&
    core.catalogue.nextQueueId > 0 &&
    equalBytes(core.units.bytesOf(reencoded), bytes)
  );
}

/** Decodes a page into the pool, without linking its messages. Returns undefined if the unit is malformed. */
function decodePage(
  core: Core,
  unit: { number: number; bytes: Uint8Array; queue: QueueState },
): QueuePage | undefined {
  const reader = new ByteReader(unit.bytes);
  const version = reader.u8();
  if (version < PAGE_UNIT_VERSION || version > NOTIFICATION_PAGE_UNIT_VERSION) return undefined;
  if (reader.u48() !== unit.queue.id) return undefined;
  const firstSequence = reader.u48();
  const baseSecond = reader.u48();
  const size = reader.u16();
  const used = reader.u16();
  const live = reader.u16();
  const sized = size >= PAGE_SLOTS_MIN && size <= PAGE_SLOTS_MAX && (size & (size - 1)) === 0;
  if (!sized || used > size || firstSequence === 0) return undefined;
  const { number, queue } = unit;
  const page = core.pool.allocate({ number, queue, size, firstSequence, baseSecond });
  page.base.fill(0);
  if (queue.fifo !== undefined) page.chain = new Uint32Array(size);
  page.used = used;
  page.live = live;
  page.saved = true;
  core.stored += live;
  let least = 0;
  let lastEntry = 0;
  for (let i = 0; i < live; i++) {
    const slot = reader.u16();
    if (slot < least || slot >= used || !decodeSlot(core, page, { slot, reader })) return undefined;
    if (version >= JOB_PAGE_UNIT_VERSION && decodeFlag(reader))
      page.setJob(slot, decodeJob(reader));
    if (version === NOTIFICATION_PAGE_UNIT_VERSION)
      setNotification(page, slot, readNotification(reader, page.originSequence(slot)));
    if (page.entry(slot) < lastEntry) page.isInLogOrder = false;
    lastEntry = page.entry(slot);
    least = slot + 1;
  }
  decodeReceivers(reader, page);
  return reader.ok && reader.remaining === 0 && version === page.unitVersion ? page : undefined;
}

function decodeSlot(
  core: Core,
  page: QueuePage,
  from: { slot: number; reader: ByteReader },
): boolean {
  const { slot, reader } = from;
  const at = slot * BASE_WORDS;
  reader.u32s(page.base, at, BASE_WORDS);
  const flags = page.flags(slot);
  const state = flags & STATE_MASK;
  const leaseNeeded = state === STATE.leased || state === STATE.outbox;
  if (state < STATE.delayed || state > STATE.outbox) return false;
  if (page.next(slot) !== 0) return false;
  const isFifo = page.queue.fifo !== undefined;
  if (isFifo && page.group(slot) === 0) return false;
  if ((flags & FLAG_REISSUED) !== 0 && !isFifo) return false;
  if ((flags & FLAG_BACKOFF) !== 0 && (flags & STATE_MASK) !== STATE.delayed) return false;
  if (leaseNeeded && (flags & FLAG_LEASE) === 0) return false;
  if (leaseNeeded || state === STATE.delayed || (flags & FLAG_LEASE) !== 0)
    core.pool.ensureLeasePlane(page);
  if ((flags & FLAG_LEASE) !== 0) {
    const lease = decodeLease(reader);
    if (lease === undefined) return false;
    page.setLease(slot, lease);
    if (state === STATE.outbox) page.setTarget(slot, lease.leaseMs, reader.u48());
  }
  if ((flags & FLAG_ORIGIN) !== 0) {
    page.origin ??= new Uint32Array(page.size * ORIGIN_WORDS);
    reader.u32s(page.origin, slot * ORIGIN_WORDS, ORIGIN_WORDS);
    page.hasMovedMessages ||= page.originQueue(slot) !== 0;
  }
  if ((flags & FLAG_FAILED) !== 0) {
    const failure = reader.text();
    if (failure === "" || encodeUtf8(failure).length > FAILURE_BYTES_MAX) return false;
    page.setFailure(slot, failure);
  }
  return reader.ok;
}
