/**
 * The fields with which options and job records take part in fan-in, from feature level 10. A *parent* is a message
 * that waits for its children, and each child holds a numbered *place* in it.
 *
 *     place     u16 group · u48 queue · u48 sequence · u32 index
 *     options   u8 flags · [u32 number of children] · [place]
 *     progress  u8 flags · u48 time of the last change · counts (see child-counts.ts)
 */

import { type ByteReader, type ByteWriter, type GroupId, groupId } from "@kqueuey/base";
import type { QueueId, Sequence } from "../ids.ts";
import { CHILDREN_MAX } from "../limits.ts";
import { type ChildCounts, decodeChildCounts, encodeChildCounts } from "./child-counts.ts";

/** Where a parent is stored. A waiting parent never moves, and no other message ever gets its address. */
export interface ParentAddress {
  readonly group: GroupId;
  /** The stored queue or partition, and not the public id of a partitioned queue. */
  readonly queueId: QueueId;
  readonly sequence: Sequence;
}

/** The place of one child in its parent. */
export interface Place extends ParentAddress {
  /** From 0 to the parent's total minus 1. */
  readonly index: number;
}

/** The options of a new message that concern fan-in. */
export interface FanInOptions {
  /** Makes the message a parent with 0 to 100,000 places. A parent has no slot and no delay. */
  readonly children?: number | undefined;
  /** With `children`, makes the parent due once no place is pending, even if some have failed. */
  readonly allowFailures?: true | undefined;
  /** Makes the message a child. A child is never unique in its slot. */
  readonly place?: Place | undefined;
  /** Makes a follow-up message the *heir*, which takes over the place of the acknowledged message if that has one. */
  readonly inheritsParent?: true | undefined;
  /** With `place` alone, rejects the send while the child's slot has any message. It needs feature level 11. */
  readonly needsFreeSlot?: true | undefined;
}

/** What a parent knows about its places. */
export interface ChildProgress extends ChildCounts {
  readonly allowFailures: boolean;
  /** When the parent was stored or released, or a place last changed, in cluster time. */
  readonly changedAt: number;
  /** False once the parent has been released. */
  readonly isWaiting: boolean;
  /** Set for a waiting parent that refuses claims and is never released. It needs feature level 11. */
  readonly isClosed?: true;
}

const ALLOWS_FAILURES = 1;
const HAS_CHILDREN = 2;
const HAS_PLACE = 4;
const INHERITS_PARENT = 8;
const NEEDS_FREE_SLOT = 16;
/** In a progress record, these flags accompany `ALLOWS_FAILURES`. */
const IS_WAITING = 2;
const IS_CLOSED = 4;

/** Whether a message has any of the options of fan-in. */
export function usesFanIn({ children, place, inheritsParent }: FanInOptions): boolean {
  return children !== undefined || place !== undefined || inheritsParent === true;
}

/** Appends options for which `usesFanIn` is true. */
export function encodeFanInOptions(writer: ByteWriter, options: FanInOptions): void {
  const { children, place } = options;
  writer.u8(
    (children === undefined ? 0 : HAS_CHILDREN + (options.allowFailures ? ALLOWS_FAILURES : 0)) +
      (place === undefined ? 0 : HAS_PLACE) +
      (options.inheritsParent ? INHERITS_PARENT : 0) +
      (options.needsFreeSlot ? NEEDS_FREE_SLOT : 0),
  );
  if (children !== undefined) writer.u32(children);
  if (place !== undefined) encodePlace(writer, place);
}

/** Reads what `encodeFanInOptions` has written. In all of these readers, invalid fields fail the reader. */
export function decodeFanInOptions(reader: ByteReader): FanInOptions {
  const flags = reader.u8();
  if (flags === HAS_PLACE + NEEDS_FREE_SLOT)
    return { place: decodePlace(reader), needsFreeSlot: true };
  const children = (flags & HAS_CHILDREN) === 0 ? undefined : reader.u32();
  const allowFailures = (flags & ALLOWS_FAILURES) !== 0 || undefined;
  const inheritsParent = (flags & INHERITS_PARENT) !== 0 || undefined;
  // An heir gets its place from the acknowledged message, and a follow-up message is never a parent.
  if (flags === 0 || flags > INHERITS_PARENT) reader.fail();
  if (children === undefined ? allowFailures : children > CHILDREN_MAX) reader.fail();
  const place = (flags & HAS_PLACE) === 0 ? undefined : decodePlace(reader);
  return { children, allowFailures, place, inheritsParent };
}

/** Appends the address of a parent. */
export function encodeParentAddress(writer: ByteWriter, parent: ParentAddress): void {
  writer.u16(parent.group);
  writer.u48(parent.queueId);
  writer.u48(parent.sequence);
}

/** Reads the address of a parent. */
export function decodeParentAddress(reader: ByteReader): ParentAddress {
  const group = groupId(reader.u16());
  const queueId = reader.u48() as QueueId;
  const sequence = reader.u48() as Sequence;
  if (queueId === 0 || sequence === 0) reader.fail();
  return { group, queueId, sequence };
}

/** Appends a place. */
export function encodePlace(writer: ByteWriter, place: Place): void {
  encodeParentAddress(writer, place);
  writer.u32(place.index);
}

/** Reads a place. */
export function decodePlace(reader: ByteReader): Place {
  const { group, queueId, sequence } = decodeParentAddress(reader);
  const index = reader.u32();
  if (index >= CHILDREN_MAX) reader.fail();
  return { group, queueId, sequence, index };
}

/** Appends the progress of a parent. */
export function encodeChildProgress(writer: ByteWriter, progress: ChildProgress): void {
  writer.u8(
    (progress.allowFailures ? ALLOWS_FAILURES : 0) +
      (progress.isWaiting ? IS_WAITING : 0) +
      (progress.isClosed ? IS_CLOSED : 0),
  );
  writer.u48(progress.changedAt);
  encodeChildCounts(writer, progress);
}

/** Reads the progress of a parent. */
export function decodeChildProgress(reader: ByteReader): ChildProgress {
  const flags = reader.u8();
  const allowFailures = (flags & ALLOWS_FAILURES) !== 0;
  const isWaiting = (flags & IS_WAITING) !== 0;
  if (flags > ALLOWS_FAILURES + (isWaiting ? IS_WAITING + IS_CLOSED : 0)) reader.fail();
  const progress = {
    allowFailures,
    changedAt: reader.u48(),
    isWaiting,
    ...decodeChildCounts(reader),
  };
  return (flags & IS_CLOSED) === 0 ? progress : { isClosed: true, ...progress };
}
