/**
 * The job record of a message: what job control knows about it beyond the message index. Most messages have none. A
 * record is immutable, so all messages that have only a priority share one.
 */
import { type ByteReader, type ByteWriter, decodeUtf8 } from "@kqueuey/base";
import {
  type ChildProgress,
  decodeChildProgress,
  decodePlace,
  encodeChildProgress,
  encodePlace,
  type Place,
} from "../fan-in/place.ts";
import {
  CLUSTER_TIME_END,
  COMMAND_OPERATIONS_MAX,
  DELAY_MS_MAX,
  FAILURE_BYTES_MAX,
  KEEP_RESULT_MS_MAX,
} from "../limits.ts";
import { decodeFlag } from "../queues/job-attributes.ts";
import {
  decodeAttempts,
  encodeAttempts,
  markBeforeRedrive,
  type PackedAttempts,
} from "./failed-attempts.ts";
import {
  copyOptions,
  decodeCost,
  decodeOptions,
  decodeResultOptions,
  encodeOptions,
  encodeResultOptions,
  type JobOptions,
  type MessageOptions,
  PRIORITIES,
  type Priority,
} from "./message-options.ts";
import { decodeSendOrder, encodeSendOrder, type SendOrder } from "./send-order.ts";

/** A message that was sent with an acknowledgement, and has yet to reach its queue. */
export interface FollowUp {
  readonly isFifo: boolean;
  readonly options: MessageOptions;
}

/** The slot of a message that has left the queue to which it was sent. */
export interface MovedSlot {
  readonly name: string;
  /** When the message first left its slot, or when it arrived from another queue, in wall-clock ms. */
  readonly leftAtMs: number;
  /** The order of an imported message and, from level 9, of one from another queue. Otherwise it is the id. */
  readonly order?: SendOrder;
  /** Set while a move task takes the message to another queue than the one that dead-lettered it. */
  readonly changesQueue?: true;
}

/** When and from where a message was sent to its slot. See slot-precedence.ts. */
export interface SlotSend {
  /** In cluster time, without the known time in transit. A record stores 0 for a time before its Raft group began. */
  readonly at: number;
  /** Set if the message came through an outbox. */
  readonly order: SendOrder | undefined;
}

/** Times are in cluster time. A number that is 0 and a text that is empty do not apply. */
export interface Job {
  readonly priority: Priority;
  readonly ttlMs: number;
  /** It is 0 while the message waits for the in-flight message of its slot. */
  readonly expiresAt: number;
  readonly keepResultMs: number;
  /** The access key that may read the result without the right to receive. */
  readonly owner: string | undefined;
  readonly slot: string;
  /** Set if the message was sent as unique in its slot. It stays set while the slot is suspended. */
  readonly isUnique?: true;
  /** It stays set when the message joins the slot again. Until then, `slot` is empty. */
  readonly movedSlot: MovedSlot | undefined;
  /** When the first of the sends that this message has replaced was applied. */
  readonly firstSentAt: number;
  /** From feature level 9, it is set until the message first leaves its slot. */
  readonly sent: SlotSend | undefined;
  /** When a message that waits for the in-flight message of its slot is due. */
  readonly dueAt: number;
  readonly progress: string;
  /** How the message will end if its current lease has been cancelled: see cancelled-lease.ts. */
  readonly endsAs: "cancelled" | "done" | undefined;
  /** Set if the message has taken the position of another in its slot. Lower fencing tokens are not its own. */
  readonly tokenMin?: number;
  /** Set if the message was part of a batch that failed: the size of the largest batch that it may join. */
  readonly batchCap?: number;
  /** Set for a child or an heir, also while it is in an outbox or is a dead letter. It needs feature level 10. */
  readonly place?: Place | undefined;
  /** Set for a parent, also after its release. It needs feature level 10. */
  readonly children?: ChildProgress | undefined;
  /** What each delivery takes from a rate in costs. Without it, the cost is 1. It needs feature level 11. */
  readonly cost?: number;
  /** The most recent failed attempts. */
  readonly attempts: PackedAttempts;
  readonly followUp: FollowUp | undefined;
}

/** The record that a message without one is treated as having. */
export const PLAIN_JOB: Job = {
  priority: "normal",
  ttlMs: 0,
  expiresAt: 0,
  keepResultMs: 0,
  owner: undefined,
  slot: "",
  movedSlot: undefined,
  firstSentAt: 0,
  sent: undefined,
  dueAt: 0,
  progress: "",
  endsAs: undefined,
  attempts: "",
  followUp: undefined,
};

const UNIQUE_JOB: Job = { isUnique: true, ...PLAIN_JOB };
/** A copy of this record needs no further properties, which V8 would be slow to add. A child is never unique. */
const FAN_IN_JOB: Job = { place: undefined, children: undefined, ...PLAIN_JOB };
const PRIORITY_ONLY: Readonly<Record<Priority, Job | undefined>> = {
  high: { ...PLAIN_JOB, priority: "high" },
  normal: undefined,
  low: { ...PLAIN_JOB, priority: "low" },
};
/** Added to the priority's index if the other fields follow. */
const HAS_FIELDS = 4;
/** Added to the first byte if `endsAs` is set, from feature level 6. */
const IS_CANCELLED = 8;
/** Added as well if `endsAs` is "done", from feature level 7. */
const IS_DONE = 16;
/** Added to the first byte if `tokenMin` follows it, from feature level 7. */
const HAS_TOKEN_MIN = 32;
/** Added to the first byte if `batchCap` precedes the other fields, from feature level 8. */
const HAS_BATCH_CAP = 64;
/** Added to the first byte if `isUnique` is set, from feature level 8. */
const IS_UNIQUE = 128;
/** The tags of the last part of a record. A follow-up message has not been in a slot yet, so it has no moved slot. */
const FOLLOW_UP = 1;
const MOVED_SLOT = 2;
/** These flags are added to `MOVED_SLOT`, from feature level 8. */
const HAS_ORDER = 4;
const CHANGES_QUEUE = 8;
/** From feature level 9, this tag and a `SlotSend` can precede the last part. */
const SLOT_SEND = 16;
/** From feature level 10, these tags and their fields can precede the `SlotSend` and the last part, in this order. */
const PLACE = 32;
const CHILDREN = 64;
/** From feature level 11, this tag and a u32 cost can precede all of those. */
const COST = 128;

/** Returns the record of a new message, or undefined if it needs none. */
export function jobFor(options: JobOptions): Job | undefined {
  const { priority = "normal", ttlMs = 0, keepResultMs = 0, slot = "" } = options;
  const base = baseOf(options, newProgress(options));
  if (ttlMs === 0 && keepResultMs === 0 && slot === "" && !hasLastingOptions(base))
    return PRIORITY_ONLY[priority];
  return { ...base, priority, ttlMs, keepResultMs, owner: options.owner, slot };
}

/** Returns the progress of a new parent. The caller that stores the parent sets `changedAt`. */
function newProgress({ children: total, allowFailures }: JobOptions): ChildProgress | undefined {
  if (total === undefined) return undefined;
  const counts = { total, done: 0, failed: 0, failedIndexes: [] };
  return { allowFailures: allowFailures === true, changedAt: 0, isWaiting: total > 0, ...counts };
}

/** Returns a record with only the optional fields that a message keeps for as long as it exists. */
function baseOf(
  { isUnique, place, cost }: Pick<JobOptions, "isUnique" | "place" | "cost">,
  children: ChildProgress | undefined,
): Job {
  let base = isUnique ? UNIQUE_JOB : PLAIN_JOB;
  if (place !== undefined || children !== undefined) base = { ...FAN_IN_JOB, place, children };
  return cost === undefined ? base : { cost, ...base };
}

/** Whether a record has one of the fields of `baseOf` that a message can have without any other option. */
function hasLastingOptions(job: Job): boolean {
  return (job.cost ?? job.place ?? job.children) !== undefined;
}

/** Whether a record is that of a child or a parent. */
export function hasFanIn(job: Pick<Job, "place" | "children"> | undefined): boolean {
  return job !== undefined && (job.place !== undefined || job.children !== undefined);
}

/** Returns what a message keeps when it moves to another queue. moved-jobs.ts suspends and resumes its options. */
export function carriedJob(job: Job | undefined): Job | undefined {
  if (job === undefined) return undefined;
  const { priority, ttlMs, movedSlot, keepResultMs, attempts } = job;
  if (keepResultMs === 0 && attempts === "" && !hasSuspendedOptions(job) && !hasLastingOptions(job))
    return PRIORITY_ONLY[priority];
  const base = baseOf(job, job.children);
  return { ...base, priority, ttlMs, movedSlot, keepResultMs, owner: job.owner, attempts };
}

/** Returns the record of a message that a redrive has moved, so that the numbers of its attempts start again. */
export function redrivenJob(job: Job | undefined): Job | undefined {
  if (job === undefined || job.attempts === "") return job;
  return { ...job, attempts: markBeforeRedrive(job.attempts) };
}

/** Whether a moving message's record has options that only feature level 6 carries. */
export function hasSuspendedOptions(job: Job | undefined): boolean {
  return job !== undefined && (job.ttlMs > 0 || job.movedSlot !== undefined);
}

/** Appends a byte that says whether a job record follows, and then that record. */
export function encodeOptionalJob(writer: ByteWriter, job: Job | undefined): void {
  writer.u8(job === undefined ? 0 : 1);
  if (job !== undefined) encodeJob(writer, job);
}

/** Appends a job record. */
export function encodeJob(writer: ByteWriter, job: Job): void {
  const isShared = job === PRIORITY_ONLY[job.priority];
  writer.u8(
    PRIORITIES.indexOf(job.priority) +
      (isShared ? 0 : HAS_FIELDS) +
      (job.endsAs === undefined ? 0 : IS_CANCELLED) +
      (job.endsAs === "done" ? IS_DONE : 0) +
      (job.tokenMin === undefined ? 0 : HAS_TOKEN_MIN) +
      (job.batchCap === undefined ? 0 : HAS_BATCH_CAP) +
      (job.isUnique ? IS_UNIQUE : 0),
  );
  if (isShared) return;
  if (job.tokenMin !== undefined) writer.u48(job.tokenMin);
  if (job.batchCap !== undefined) writer.u16(job.batchCap);
  writer.u32(job.ttlMs);
  writer.u48(job.expiresAt);
  encodeResultOptions(writer, job.keepResultMs, job.owner);
  writer.text(job.slot);
  writer.u48(job.firstSentAt);
  writer.u48(job.dueAt);
  writer.text(job.progress);
  encodeAttempts(writer, job.attempts);
  if (job.cost !== undefined) {
    writer.u8(COST);
    writer.u32(job.cost);
  }
  if (job.place !== undefined) {
    writer.u8(PLACE);
    encodePlace(writer, job.place);
  }
  if (job.children !== undefined) {
    writer.u8(CHILDREN);
    encodeChildProgress(writer, job.children);
  }
  if (job.sent !== undefined) encodeSlotSend(writer, job.sent);
  if (job.movedSlot !== undefined) {
    encodeMovedSlot(writer, job.movedSlot);
    return;
  }
  writer.u8(job.followUp === undefined ? 0 : FOLLOW_UP);
  if (job.followUp === undefined) return;
  writer.u8(Number(job.followUp.isFifo));
  encodeOptions(writer, job.followUp.options);
}

function encodeSlotSend(writer: ByteWriter, { at, order }: SlotSend): void {
  writer.u8(SLOT_SEND);
  writer.u48(at);
  writer.u8(Number(order !== undefined));
  if (order !== undefined) encodeSendOrder(writer, order);
}

function encodeMovedSlot(
  writer: ByteWriter,
  { name, leftAtMs, order, changesQueue }: MovedSlot,
): void {
  writer.u8(MOVED_SLOT + (order ? HAS_ORDER : 0) + (changesQueue ? CHANGES_QUEUE : 0));
  writer.text(name);
  writer.u48(leftAtMs);
  if (order !== undefined) encodeSendOrder(writer, order);
}

/** Reads a job record. Invalid fields fail the reader. */
export function decodeJob(reader: ByteReader): Job {
  const byte = reader.u8();
  const first = byte & ~(IS_CANCELLED | IS_DONE | HAS_TOKEN_MIN | HAS_BATCH_CAP | IS_UNIQUE);
  const priority = PRIORITIES[first < HAS_FIELDS ? first : first - HAS_FIELDS];
  const shared = priority && PRIORITY_ONLY[priority];
  if (first < HAS_FIELDS && shared !== undefined) return shared;
  if (first < HAS_FIELDS || priority === undefined) reader.fail();
  const tokenMin = (byte & HAS_TOKEN_MIN) === 0 ? undefined : reader.u48();
  const batchCap = (byte & HAS_BATCH_CAP) === 0 ? undefined : decodeBatchCap(reader);
  const ending = (byte & IS_DONE) === 0 ? "cancelled" : "done";
  // The common record is one literal without a spread, which V8 builds much faster.
  const ttlMs = reader.u32();
  const expiresAt = reader.u48();
  const { keepResultMs, owner } = decodeResultOptions(reader);
  const slot = reader.text();
  const firstSentAt = reader.u48();
  const dueAt = reader.u48();
  const progress = decodeShortText(reader);
  const attempts = decodeAttempts(reader);
  const cost = skipsTag(reader, COST) ? decodeCost(reader) : undefined;
  const fanIn = reader.peek() >= PLACE ? decodeFanIn(reader) : undefined;
  const { followUp, movedSlot, sent } = decodeLastPart(reader);
  let job: Job = {
    priority: priority ?? "normal",
    ttlMs,
    expiresAt,
    keepResultMs,
    owner,
    slot,
    firstSentAt,
    dueAt,
    progress,
    endsAs: (byte & IS_CANCELLED) === 0 ? undefined : ending,
    attempts,
    followUp,
    movedSlot,
    sent,
  };
  if (fanIn !== undefined) job = { place: fanIn.place, children: fanIn.children, ...job };
  if (cost !== undefined) job = { cost, ...job };
  if (batchCap !== undefined) job = { batchCap, ...job };
  if ((byte & IS_UNIQUE) !== 0) job = { isUnique: true, ...job };
  if (job.keepResultMs > KEEP_RESULT_MS_MAX) reader.fail();
  if (job.dueAt > CLUSTER_TIME_END + DELAY_MS_MAX) reader.fail();
  return tokenMin === undefined ? job : { tokenMin, ...job };
}

/** Reads a batch cap, which is from 1 to 1,000. */
export function decodeBatchCap(reader: ByteReader): number {
  const batchCap = reader.u16();
  if (batchCap === 0 || batchCap > COMMAND_OPERATIONS_MAX) reader.fail();
  return batchCap;
}

function decodeFanIn(reader: ByteReader): Pick<Job, "place" | "children"> {
  const place = skipsTag(reader, PLACE) ? decodePlace(reader) : undefined;
  return { place, children: skipsTag(reader, CHILDREN) ? decodeChildProgress(reader) : undefined };
}

/** Advances past the next byte if it is `tag`, and returns whether it was. */
function skipsTag(reader: ByteReader, tag: number): boolean {
  return reader.peek() === tag && reader.u8() === tag;
}

function decodeLastPart(reader: ByteReader): Pick<Job, "followUp" | "movedSlot" | "sent"> {
  const first = reader.u8();
  const sent = first === SLOT_SEND ? decodeSlotSend(reader) : undefined;
  const tag = sent === undefined ? first : reader.u8();
  const isMovedSlot = (tag & ~(HAS_ORDER | CHANGES_QUEUE)) === MOVED_SLOT;
  if (tag > FOLLOW_UP && !isMovedSlot) reader.fail();
  return {
    followUp: tag === FOLLOW_UP ? decodeFollowUp(reader) : undefined,
    movedSlot: isMovedSlot ? decodeMovedSlot(reader, tag) : undefined,
    sent,
  };
}

function decodeSlotSend(reader: ByteReader): SlotSend {
  return { at: reader.u48(), order: decodeFlag(reader) ? decodeSendOrder(reader) : undefined };
}

function decodeMovedSlot(reader: ByteReader, tag: number): MovedSlot {
  return {
    name: reader.text(),
    leftAtMs: reader.u48(),
    ...((tag & HAS_ORDER) !== 0 && { order: decodeSendOrder(reader) }),
    ...((tag & CHANGES_QUEUE) !== 0 && { changesQueue: true }),
  };
}

function decodeFollowUp(reader: ByteReader): FollowUp {
  const isFifo = decodeFlag(reader);
  const options = copyOptions(decodeOptions(reader));
  if (options.children !== undefined || options.inheritsParent) reader.fail();
  return { isFifo, options };
}

/** Reads a failure reason or a progress report, which have at most 256 bytes. */
export function decodeShortText(reader: ByteReader): string {
  const bytes = reader.blob();
  const text = bytes.length <= FAILURE_BYTES_MAX ? decodeUtf8(bytes) : undefined;
  if (text === undefined) reader.fail();
  return text ?? "";
}

/** The kinds of details that a queue drops when it is short of memory. */
export type Detail = "attempt" | "failure" | "progress" | "bucket";
