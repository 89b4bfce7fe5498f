/** Reads and validates the checkpoint unit of a page, which state/pages/page-encoding.ts writes. */

import { ByteReader } from "@kqueuey/base";
import { readNotification } from "../../format/envelopes/notification.ts";
import { FIFO_GROUPS_MAX } from "../../format/limits.ts";
import { decodeJob, decodeShortText } from "../../format/messages/job-record.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { decodeFlag } from "../../format/queues/job-attributes.ts";
import type { Core } from "../../state/core.ts";
import { decodeInterruptions } from "../../state/pages/interruptions.ts";
import { setMarks } from "../../state/pages/lease-marks.ts";
import { decodeLease } from "../../state/pages/lease-plane.ts";
import { setNotification } from "../../state/pages/notifications.ts";
import {
  INTERRUPTED_PAGE_UNIT_VERSION,
  JOB_PAGE_UNIT_VERSION,
  MARKED_PAGE_UNIT_VERSION,
  markedUnitVersion,
  NOTIFICATION_PAGE_UNIT_VERSION,
  PAGE_UNIT_VERSION,
  pageUnitVersion,
  RUN_PAGE_UNIT_VERSION,
} from "../../state/pages/page-encoding.ts";
import {
  BASE_WORDS,
  FLAG_BACKOFF,
  FLAG_FAILED,
  FLAG_LEASE,
  FLAG_ORIGIN,
  FLAG_REISSUED,
  ORIGIN_WORDS,
  PAGE_POSITIONS_MAX,
  PAGE_POSITIONS_MIN,
  STATE,
  STATE_MASK,
} from "../../state/pages/page-layout.ts";
import { decodeReceivers } from "../../state/pages/page-receivers.ts";
import { type PageRuns, readRuns } from "../../state/pages/page-runs.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** A page whose messages have not been linked yet. */
interface DecodedPage {
  readonly page: QueuePage;
  /** Set if the page was stored as runs. */
  readonly runs: PageRuns | undefined;
}

/**
 * Decodes a page into the pool, without linking its messages. Returns undefined if the unit is malformed. A page with
 * runs keeps the unit's bytes.
 */
export function decodePage(
  core: Core,
  unit: { number: number; bytes: Uint8Array; queue: QueueState },
): DecodedPage | undefined {
  const reader = new ByteReader(unit.bytes);
  const version = reader.u8();
  if (version < PAGE_UNIT_VERSION || version > INTERRUPTED_PAGE_UNIT_VERSION) return undefined;
  if (reader.u48() !== unit.queue.id) return undefined;
  const firstSequence = reader.u48();
  const baseSecond = reader.u48();
  const size = reader.u16();
  const used = reader.u16();
  const live = reader.u16();
  const sized =
    size >= PAGE_POSITIONS_MIN && size <= PAGE_POSITIONS_MAX && (size & (size - 1)) === 0;
  if (!sized || used > size || firstSequence === 0) return undefined;
  const { number, queue } = unit;
  const runs = version === RUN_PAGE_UNIT_VERSION ? readRuns(reader, used, live) : undefined;
  if (version === RUN_PAGE_UNIT_VERSION && runs === undefined) return undefined;
  const page = core.pool.allocate({ number, queue, size, firstSequence, baseSecond }, runs);
  if (queue.fifo !== undefined) page.chain = new Uint32Array(size);
  page.used = used;
  page.live = live;
  page.saved = true;
  core.stored += live;
  queue.bodyBytes += runs?.bodyBytes ?? 0;
  const isValid =
    runs === undefined ? decodeRows(core, page, reader, version) : decodeGroups(page, reader);
  if (!isValid) return undefined;
  decodeReceivers(reader, page);
  if ((page.receivers ?? page.interruptions) !== undefined) core.pool.ensureLeasePlane(page);
  return reader.ok && reader.remaining === 0 ? { page, runs } : undefined;
}

/** Reads the message groups that follow the runs. */
function decodeGroups(page: QueuePage, reader: ByteReader): boolean {
  if (!decodeFlag(reader)) return page.queue.fifo === undefined;
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) === STATE.dead) continue;
    const group = reader.varint();
    if (group > FIFO_GROUPS_MAX) return false;
    page.setGroup(position, group);
  }
  return true;
}

function decodeRows(core: Core, page: QueuePage, reader: ByteReader, unitVersion: number): boolean {
  const isMarked = unitVersion >= MARKED_PAGE_UNIT_VERSION;
  const version = isMarked ? reader.u8() : unitVersion;
  core.hasServedWorkers ||= isMarked;
  const { queue, used, live } = page;
  page.base.fill(0);
  let least = 0;
  let lastEntry = 0;
  for (let i = 0; i < live; i++) {
    const position = reader.u16();
    if (position < least || position >= used || !decodePosition(core, page, { position, reader }))
      return false;
    if (version >= JOB_PAGE_UNIT_VERSION && decodeFlag(reader))
      page.setJob(position, decodeJob(reader));
    if (version === NOTIFICATION_PAGE_UNIT_VERSION)
      setNotification(page, position, readNotification(reader, page.originSequence(position)));
    if (isMarked && (page.flags(position) & FLAG_LEASE) !== 0)
      setMarks(page, position, reader.u8());
    if (page.entry(position) < lastEntry) page.isInLogOrder = false;
    lastEntry = page.entry(position);
    queue.bodyBytes += sizeOfClass(page.sizeClass(position));
    least = position + 1;
  }
  if (unitVersion === INTERRUPTED_PAGE_UNIT_VERSION) decodeInterruptions(reader, page);
  return version === pageUnitVersion(page) && unitVersion === (markedUnitVersion(page) ?? version);
}

function decodePosition(
  core: Core,
  page: QueuePage,
  from: { position: number; reader: ByteReader },
): boolean {
  const { position, reader } = from;
  const at = position * BASE_WORDS;
  reader.u32s(page.base, at, BASE_WORDS);
  const flags = page.flags(position);
  const state = flags & STATE_MASK;
  const leaseNeeded = state === STATE.leased || state === STATE.outbox;
  if (state < STATE.delayed || state > STATE.outbox) return false;
  if (page.next(position) !== 0) return false;
  const isFifo = page.queue.fifo !== undefined;
  if (isFifo && page.group(position) === 0) return false;
  if ((flags & FLAG_REISSUED) !== 0 && !isFifo) return false;
  if ((flags & FLAG_BACKOFF) !== 0 && (flags & STATE_MASK) !== STATE.delayed) return false;
  if (leaseNeeded && (flags & FLAG_LEASE) === 0) return false;
  if (leaseNeeded || state === STATE.delayed || (flags & FLAG_LEASE) !== 0)
    core.pool.ensureLeasePlane(page);
  if ((flags & FLAG_LEASE) !== 0) {
    const lease = decodeLease(reader);
    if (lease === undefined) return false;
    page.setLease(position, lease);
    if (state === STATE.outbox) page.setTarget(position, lease.leaseMs, reader.u48());
  }
  if ((flags & FLAG_ORIGIN) !== 0) {
    page.origin ??= new Uint32Array(page.size * ORIGIN_WORDS);
    reader.u32s(page.origin, position * ORIGIN_WORDS, ORIGIN_WORDS);
    page.hasMovedMessages ||= page.originQueue(position) !== 0;
  }
  if ((flags & FLAG_FAILED) !== 0) {
    const failure = decodeShortText(reader);
    if (failure === "") return false;
    page.setFailure(position, failure);
  }
  return reader.ok;
}
