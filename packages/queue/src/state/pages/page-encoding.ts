/** Writes a page to a checkpoint. views/checkpoints/page-decoding.ts reads it back. */

import type { ByteWriter } from "@kqueuey/base";
import { writeNotification } from "../../format/envelopes/notification.ts";
import type { Job } from "../../format/messages/job-record.ts";
import { encodeOptionalJob } from "../../format/messages/job-record.ts";
import { writeBaseRows } from "./base-rows.ts";
import type { FailureReasons } from "./failure-reasons.ts";
import { encodeInterruptions, hasInterruptions, type InterruptedPage } from "./interruptions.ts";
import { type MarkedPage, marksOf } from "./lease-marks.ts";
import { COUNT_IN_TABLE, LEASE_MS_BITS } from "./lease-plane.ts";
import type { NotificationPage } from "./notifications.ts";
import { hasNotifications, notificationRow } from "./notifications.ts";
import type { PageJobs } from "./page-jobs.ts";
import {
  FLAG_FAILED,
  FLAG_LEASE,
  FLAG_ORIGIN,
  isReady,
  ORIGIN_WORDS,
  STATE,
  STATE_MASK,
} from "./page-layout.ts";
import type { Receiver } from "./page-receivers.ts";
import { encodeReceivers } from "./page-receivers.ts";
import { encodeRuns, type RunPage } from "./run-encoding.ts";

/** The unit version of a page without failure reasons. */
export const PAGE_UNIT_VERSION = 2;
/** The unit version of a page with failure reasons, each of which follows its position. */
const FAILED_PAGE_UNIT_VERSION = 3;
/** The unit version of a page with job records. Each position then ends with a byte that says whether one follows. */
export const JOB_PAGE_UNIT_VERSION = 4;
/**
 * The unit version of a page with notifications. Each position then has that byte too, and ends with its notification.
 */
export const NOTIFICATION_PAGE_UNIT_VERSION = 5;
/** The unit version of a page that has runs instead of a row for each message. See page-runs.ts. */
export const RUN_PAGE_UNIT_VERSION = 6;
/** The unit version of a page with marks. The rows' version follows the header, and marks end a row with a lease. */
export const MARKED_PAGE_UNIT_VERSION = 7;
/** The unit version of a page with interruptions. It is written like a page with marks, and they follow its rows. */
export const INTERRUPTED_PAGE_UNIT_VERSION = 8;

/** The parts of a `Page` that are stored. */
interface StoredPage extends MarkedPage, InterruptedPage, NotificationPage, RunPage {
  readonly queue: { readonly id: number; readonly failures: FailureReasons };
  readonly firstSequence: number;
  readonly size: number;
  readonly origin: Uint32Array | undefined;
  readonly jobs: PageJobs | undefined;
  readonly receivers: (Receiver | undefined)[] | undefined;
  originRow(position: number): number;
  token(position: number): number;
  leaseMsAndCount(position: number): number;
  firstReceived(position: number): number;
  receiveCount(position: number): number;
  targetQueue(position: number): number;
  failure(position: number): string;
  job(position: number): Job | undefined;
}

/** The oldest unit version that can hold the page as rows, so that older builds can read it whenever possible. */
export function pageUnitVersion(page: StoredPage): number {
  if (hasNotifications(page)) return NOTIFICATION_PAGE_UNIT_VERSION;
  if ((page.jobs?.count ?? 0) > 0) return JOB_PAGE_UNIT_VERSION;
  for (let position = 0; position < page.used && page.queue.failures.size > 0; position++) {
    if (page.state(position) !== STATE.dead && (page.flags(position) & FLAG_FAILED) !== 0)
      return FAILED_PAGE_UNIT_VERSION;
  }
  return PAGE_UNIT_VERSION;
}

/** Appends the checkpoint unit of a page. It has runs if they are allowed and can express the page, and else rows. */
export function encodePage(writer: ByteWriter, page: StoredPage, allowsRuns: boolean): void {
  const version = pageUnitVersion(page);
  const unitVersion = markedUnitVersion(page) ?? version;
  const hasRuns = allowsRuns && unitVersion === PAGE_UNIT_VERSION && tryEncodeAsRuns(writer, page);
  if (!hasRuns) encodeAsRows(writer, page, version, unitVersion);
  if (unitVersion === INTERRUPTED_PAGE_UNIT_VERSION) encodeInterruptions(writer, page);
  encodeReceivers(writer, page);
}

/** Returns the unit version of a page with marks or interruptions, and undefined for any other page. */
export function markedUnitVersion(page: StoredPage): number | undefined {
  if (hasInterruptions(page)) return INTERRUPTED_PAGE_UNIT_VERSION;
  return hasMarks(page) ? MARKED_PAGE_UNIT_VERSION : undefined;
}

function hasMarks(page: StoredPage): boolean {
  for (let position = 0; position < page.used && page.marks !== undefined; position++)
    if (marksOf(page, position) !== 0 && page.state(position) !== STATE.dead) return true;
  return false;
}

function tryEncodeAsRuns(writer: ByteWriter, page: StoredPage): boolean {
  const start = writer.length;
  encodePageHeader(writer, page, RUN_PAGE_UNIT_VERSION);
  if (encodeRuns(writer, page)) return true;
  writer.truncate(start);
  return false;
}

function encodePageHeader(writer: ByteWriter, page: StoredPage, version: number): void {
  writer.u8(version);
  writer.u48(page.queue.id);
  writer.u48(page.firstSequence);
  writer.u48(page.baseSecond);
  writer.u16(page.size);
  writer.u16(page.used);
  writer.u16(page.live);
}

function encodeAsRows(
  writer: ByteWriter,
  page: StoredPage,
  version: number,
  unitVersion: number,
): void {
  const isMarked = unitVersion >= MARKED_PAGE_UNIT_VERSION;
  encodePageHeader(writer, page, unitVersion);
  if (isMarked) writer.u8(version);
  for (let position = 0; position < page.used; position++) {
    if (page.state(position) === STATE.dead) continue;
    const first = position;
    // Messages that have only been sent consist of their base rows, so they are written together.
    const last = version < JOB_PAGE_UNIT_VERSION ? page.used - 1 : position;
    while (
      position < last &&
      page.flags(position) === STATE.fresh &&
      isReady(page.state(position + 1))
    )
      position++;
    writeBaseRows(writer, page, first, position);
    encodeDetails(writer, page, position);
    if (version >= JOB_PAGE_UNIT_VERSION) encodeOptionalJob(writer, page.job(position));
    if (version > JOB_PAGE_UNIT_VERSION) writeNotification(writer, notificationRow(page, position));
    if (isMarked && (page.flags(position) & FLAG_LEASE) !== 0) writer.u8(marksOf(page, position));
  }
}

function encodeDetails(writer: ByteWriter, page: StoredPage, position: number): void {
  const flags = page.flags(position);
  if ((flags & FLAG_LEASE) !== 0) {
    // Write absolute values instead of offsets, so that equal states produce equal bytes.
    writer.u48(page.token(position));
    writer.u32(page.leaseMsAndCount(position));
    writer.u48(page.firstReceived(position));
    if (page.leaseMsAndCount(position) >>> LEASE_MS_BITS === COUNT_IN_TABLE) {
      writer.u32(page.receiveCount(position));
    }
    if ((flags & STATE_MASK) === STATE.outbox) writer.u48(page.targetQueue(position));
  }
  if ((flags & FLAG_ORIGIN) !== 0) {
    for (let word = 0; word < ORIGIN_WORDS; word++) {
      writer.u32(page.origin?.[page.originRow(position) * ORIGIN_WORDS + word] ?? 0);
    }
  }
  if ((flags & FLAG_FAILED) !== 0) writer.text(page.failure(position));
}
