/**
 * The job records of one page. Messages that were sent with the same options share one record, and the times that
 * differ between them are kept in columns. The page has one timer, for the time to live that ends first. A message
 * with a time to live therefore needs no object of its own.
 *
 * A message can also get its record long after the send, for example when it fails. So that one such message does not
 * cost an array for the whole page, a few records without a time to live are kept in a map.
 */
import { hasFanIn, type Job } from "../../format/messages/job-record.ts";
import { TimerColumn } from "../timers/timer-column.ts";

/** The number of different records that a page offers for sharing. */
const SHARED_MAX = 8;
/** The map holds the records of at most this fraction of a page's positions. */
const MAPPED_SHARE_MAX = 1 / 4;

/**
 * Estimates of memory in 64-bit V8, without the texts.
 * test/job-memory.campaign.test.ts compares them with the real heap.
 */
const BYTES = {
  page: 600,
  row: 16,
  mapEntry: 48,
  record: 150,
  slot: 170,
  sent: 60,
  attempt: 110,
  followUp: 600,
  place: 150,
  children: 130,
  failedIndex: 8,
} as const;

/** The job records of a page, by position. */
export class PageJobs {
  /** The number of messages that have a record. */
  count = 0;
  /** The number of messages that hold a place in a parent. */
  places = 0;
  /** The `expiresAt` of each message, negated once its timer has been stopped. */
  expiries: TimerColumn | undefined = undefined;
  readonly #firstSequence: number;
  readonly #size: number;
  /** The records by position. Exactly one of the two is defined. */
  #records: (Job | undefined)[] | undefined = undefined;
  #mapped: Map<number, Job> | undefined = undefined;
  readonly #shared: Job[] = [];
  #recordBytes = 0;
  /** The `ttlMs` of each message, or 0 if its record has the right value. */
  #ttls: Uint32Array | undefined = undefined;

  constructor(firstSequence: number, size: number, isSparse = false) {
    this.#firstSequence = firstSequence;
    this.#size = size;
    if (isSparse) this.#mapped = new Map();
    else this.#useArray();
  }

  /** The estimated memory of the records, and of their entries in the index of slots. */
  get bytes(): number {
    if (this.count === 0) return 0;
    const index = this.#mapped === undefined ? this.#size * BYTES.row : this.count * BYTES.mapEntry;
    return BYTES.page + index + this.#recordBytes;
  }

  /** Returns a message's record without its time to live. Unlike `get`, it never allocates. */
  options(position: number): Omit<Job, "ttlMs" | "expiresAt"> | undefined {
    return this.#records?.[position] ?? this.#mapped?.get(position);
  }

  expiresAt(position: number): number {
    return Math.abs(this.expiries?.get(position) ?? 0);
  }

  get(position: number): Job | undefined {
    const record = this.#records?.[position] ?? this.#mapped?.get(position);
    if (record === undefined) return undefined;
    const expiresAt = this.expiresAt(position);
    const ttlMs = this.#ttls?.[position] || record.ttlMs;
    const isExact = expiresAt === record.expiresAt && ttlMs === record.ttlMs;
    return isExact ? record : { ...record, ttlMs, expiresAt };
  }

  /** Stores or removes a message's record, and returns the change of `bytes`. */
  set(position: number, job: Job | undefined): number {
    const bytesBefore = this.bytes;
    const former = this.#records?.[position] ?? this.#mapped?.get(position);
    if (former !== undefined) this.#account(former, -1);
    const record = job && this.#share(job);
    if (record !== undefined) this.#account(record, 1);
    if (this.#records === undefined) this.#setMapped(position, record);
    else this.#records[position] = record;
    if (job?.ttlMs !== record?.ttlMs) this.#ttls ??= new Uint32Array(this.#size);
    if (this.#ttls !== undefined) this.#ttls[position] = job?.ttlMs ?? 0;
    const expiresAt = job?.expiresAt ?? 0;
    if (expiresAt !== this.expiresAt(position)) this.#setTimer(position, expiresAt);
    return this.bytes - bytesBefore;
  }

  /** Stops a message's timer. The message keeps its `expiresAt`. */
  stopTimer(position: number): void {
    this.#setTimer(position, -this.expiresAt(position));
  }

  /** Moves the records to a map if they are few, and returns the change of `bytes`. */
  shrink(): number {
    const records = this.#records;
    if (records === undefined || this.count > (this.#size * MAPPED_SHARE_MAX) / 2) return 0;
    if ((this.expiries ?? this.#ttls) !== undefined) return 0;
    const bytesBefore = this.bytes;
    this.#mapped = new Map();
    this.#records = undefined;
    for (const [position, record] of records.entries())
      if (record !== undefined) this.#mapped.set(position, record);
    return this.bytes - bytesBefore;
  }

  #setMapped(position: number, record: Job | undefined): void {
    if (record === undefined) {
      this.#mapped?.delete(position);
      return;
    }
    this.#mapped?.set(position, record);
    // The columns of times to live have a row for every position, and `bytes` counts them with the array.
    if (record.ttlMs > 0 || this.count > this.#size * MAPPED_SHARE_MAX) this.#useArray();
  }

  #useArray(): void {
    const records = new Array<Job | undefined>(this.#size).fill(undefined);
    for (const [position, record] of this.#mapped ?? []) records[position] = record;
    this.#records = records;
    this.#mapped = undefined;
  }

  #account(record: Job, sign: 1 | -1): void {
    this.count += sign;
    if (record.place !== undefined) this.places += sign;
    if (!this.#shared.includes(record)) this.#recordBytes += sign * bytesOf(record);
  }

  /** Returns the record to store for `job`, which may have another message's time to live. */
  #share(job: Job): Job {
    if (hasOwnState(job) || job.endsAs !== undefined || job.batchCap !== undefined) return job;
    // The encoding recognises the records that have only a priority by their identity.
    const hasOptions = job.ttlMs > 0 || job.keepResultMs > 0;
    for (const record of this.#shared) {
      if (record === job || (hasOptions && hasSameOptions(record, job))) return record;
    }
    if (this.#shared.length < SHARED_MAX) this.#shared.push(job);
    return job;
  }

  #setTimer(position: number, time: number): void {
    this.expiries ??= new TimerColumn(this.#firstSequence, this.#size);
    this.expiries.set(position, time);
  }
}

/** Returns the memory of a text's characters. V8 uses two bytes for each unless all of them fit in one. */
export function textBytes(text: string): number {
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length;
}

function bytesOf(job: Job): number {
  const { owner = "", slot, sent, movedSlot, progress, attempts, followUp, children } = job;
  let bytes = BYTES.record + owner.length + textBytes(progress);
  if (slot !== "") bytes += BYTES.slot + slot.length;
  if (sent !== undefined) bytes += sent.order === undefined ? BYTES.sent : 2 * BYTES.sent;
  if (movedSlot !== undefined) bytes += BYTES.slot + movedSlot.name.length;
  if (followUp !== undefined) bytes += BYTES.followUp;
  if (job.place !== undefined) bytes += BYTES.place;
  if (children !== undefined)
    bytes += BYTES.children + children.failedIndexes.length * BYTES.failedIndex;
  for (const { failure } of attempts) bytes += BYTES.attempt + textBytes(failure);
  return bytes;
}

function hasOwnState(job: Job): boolean {
  const { slot, movedSlot, progress, attempts, followUp } = job;
  return (
    hasFanIn(job) ||
    slot !== "" ||
    movedSlot !== undefined ||
    progress !== "" ||
    attempts.length > 0 ||
    followUp !== undefined
  );
}

/** Compares two records that have no attempts, apart from the length and the end of their times to live. */
function hasSameOptions(a: Job, b: Job): boolean {
  let field: keyof Job;
  for (field in b) {
    if (field === "ttlMs" || field === "expiresAt" || field === "attempts") continue;
    if (a[field] !== b[field]) return false;
  }
  return a.ttlMs > 0 === b.ttlMs > 0;
}
