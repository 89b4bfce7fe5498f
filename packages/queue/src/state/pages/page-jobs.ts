/**
 * The job records of one page. Messages that were sent with the same options share one record, and the times and
 * costs that differ between them are kept in columns. The page has one timer, for the time to live that ends first. A
 * message with a time to live or a cost therefore needs no object of its own. Neither does one that has failed, because
 * its attempts are kept beside the shared record.
 *
 * A message can also get its record long after the send, for example when it fails. So that one such message does not
 * cost an array for the whole page, a few records without a time to live are kept in a map.
 */
import { CHILDREN_MAX } from "../../format/limits.ts";
import { type PackedAttempts, packedBytes } from "../../format/messages/failed-attempts.ts";
import { hasFanIn, type Job } from "../../format/messages/job-record.ts";
import { TimerColumn } from "../timers/timer-column.ts";

/** The number of different records that a page offers for sharing. */
const SHARED_MAX = 8;
/** The map holds the records of at most this fraction of a page's positions. */
const MAPPED_SHARE_MAX = 1 / 4;

/**
 * Estimates of memory in 64-bit V8, without the texts.
 * test/job-memory.extended.test.ts and test/failure-memory.extended.test.ts compare them with the real heap.
 */
const BYTES = {
  page: 600,
  row: 16,
  mapEntry: 48,
  record: 150,
  slot: 170,
  sent: 60,
  attemptMap: 200,
  attempts: 56,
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
  /** The `cost` of each message, or 0 if its record has the right value. */
  #costs: Uint32Array | undefined = undefined;
  /** The attempts of the messages that have any. A stored record has none. */
  #attempts: Map<number, PackedAttempts> | undefined = undefined;
  /** Bounds of the ranks of the places. They only widen while the page has any, so replicas may differ in them. */
  #lowestPlace = 0;
  #highestPlace = 0;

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
    const attemptMap = this.#attempts === undefined ? 0 : BYTES.attemptMap;
    return BYTES.page + index + attemptMap + (this.#costs?.byteLength ?? 0) + this.#recordBytes;
  }

  /** Returns a message's record without its time to live, cost and attempts. Unlike `get`, it never allocates. */
  options(position: number): Omit<Job, "ttlMs" | "expiresAt" | "cost" | "attempts"> | undefined {
    return this.#records?.[position] ?? this.#mapped?.get(position);
  }

  /** Returns false if no message holds a place whose rank is from `lowest` to `highest`. */
  mayHavePlaces(lowest: number, highest: number): boolean {
    return this.places > 0 && this.#lowestPlace <= highest && lowest <= this.#highestPlace;
  }

  attempts(position: number): PackedAttempts {
    return this.#attempts?.get(position) ?? "";
  }

  /** Returns a message's cost, or undefined if it was sent without one. */
  cost(position: number): number | undefined {
    const record = this.#records?.[position] ?? this.#mapped?.get(position);
    return this.#costs?.[position] || record?.cost;
  }

  expiresAt(position: number): number {
    return Math.abs(this.expiries?.get(position) ?? 0);
  }

  get(position: number): Job | undefined {
    const record = this.#records?.[position] ?? this.#mapped?.get(position);
    if (record === undefined) return undefined;
    const expiresAt = this.expiresAt(position);
    const ttlMs = this.#ttls?.[position] || record.ttlMs;
    const attempts = this.#attempts?.get(position) ?? "";
    const cost = this.#costs?.[position] ?? 0;
    if (cost > 0 && cost !== record.cost) return { ...record, ttlMs, expiresAt, attempts, cost };
    const isExact = expiresAt === record.expiresAt && ttlMs === record.ttlMs && attempts === "";
    return isExact ? record : { ...record, ttlMs, expiresAt, attempts };
  }

  /** Stores or removes a message's record, and returns the change of `bytes`. */
  set(position: number, job: Job | undefined): number {
    const bytesBefore = this.bytes;
    const former = this.#records?.[position] ?? this.#mapped?.get(position);
    if (former !== undefined) this.#account(former, -1);
    const attempts = job?.attempts ?? "";
    if (attempts !== "" || this.#attempts !== undefined) this.#setAttempts(position, attempts);
    const record = job && this.#share(job);
    if (record !== undefined) this.#account(record, 1);
    if (this.#records === undefined) this.#setMapped(position, record);
    else this.#records[position] = record;
    if (job?.ttlMs !== record?.ttlMs) this.#ttls ??= new Uint32Array(this.#size);
    if (this.#ttls !== undefined) this.#ttls[position] = job?.ttlMs ?? 0;
    if (job?.cost !== record?.cost) this.#costs ??= new Uint32Array(this.#size);
    if (this.#costs !== undefined) this.#costs[position] = job?.cost ?? 0;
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

  #setAttempts(position: number, attempts: PackedAttempts): void {
    const former = this.attempts(position);
    if (former !== "") this.#recordBytes -= BYTES.attempts + packedBytes(former);
    if (attempts !== "") {
      this.#recordBytes += BYTES.attempts + packedBytes(attempts);
      this.#attempts ??= new Map();
      this.#attempts.set(position, attempts);
    } else if (this.#attempts?.delete(position) && this.#attempts.size === 0)
      this.#attempts = undefined;
  }

  #useArray(): void {
    const records = new Array<Job | undefined>(this.#size).fill(undefined);
    for (const [position, record] of this.#mapped ?? []) records[position] = record;
    this.#records = records;
    this.#mapped = undefined;
  }

  #account(record: Job, sign: 1 | -1): void {
    this.count += sign;
    if (record.place !== undefined) {
      const rank = rankOfPlace(record.place.sequence, record.place.index);
      if (this.places === 0 || rank < this.#lowestPlace) this.#lowestPlace = rank;
      if (this.places === 0 || rank > this.#highestPlace) this.#highestPlace = rank;
      this.places += sign;
    }
    if (!this.#shared.includes(record)) this.#recordBytes += sign * bytesOf(record);
  }

  /** Returns the record to store for `job`, which has no attempts and may have another message's time to live and cost. */
  #share(job: Job): Job {
    const hasAttempts = job.attempts !== "";
    const isShareable = !hasOwnState(job) && job.endsAs === undefined && job.batchCap === undefined;
    if (isShareable) {
      // The encoding recognises the records that have only a priority by their identity.
      const hasOptions =
        job.ttlMs > 0 || job.keepResultMs > 0 || job.cost !== undefined || hasAttempts;
      for (const record of this.#shared) {
        if (record === job || (hasOptions && hasSameOptions(record, job))) return record;
      }
    }
    const record = hasAttempts ? { ...job, attempts: "" } : job;
    if (isShareable && this.#shared.length < SHARED_MAX) this.#shared.push(record);
    return record;
  }

  #setTimer(position: number, time: number): void {
    this.expiries ??= new TimerColumn(this.#firstSequence, this.#size);
    this.expiries.set(position, time);
  }
}

/** Orders places by their parent's sequence number, and then by index. Rounding may give neighbours the same rank. */
export function rankOfPlace(parentSequence: number, index: number): number {
  return parentSequence + index / CHILDREN_MAX;
}

/** Returns the memory of a text's characters. V8 uses two bytes for each unless all of them fit in one. */
export function textBytes(text: string): number {
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length;
}

function bytesOf(job: Job): number {
  const { owner = "", slot, sent, movedSlot, progress, followUp, children } = job;
  let bytes = BYTES.record + owner.length + textBytes(progress);
  if (slot !== "") bytes += BYTES.slot + slot.length;
  if (sent !== undefined) bytes += sent.order === undefined ? BYTES.sent : 2 * BYTES.sent;
  if (movedSlot !== undefined) bytes += BYTES.slot + movedSlot.name.length;
  if (followUp !== undefined) bytes += BYTES.followUp;
  if (job.place !== undefined) bytes += BYTES.place;
  if (children !== undefined)
    bytes += BYTES.children + children.failedIndexes.length * BYTES.failedIndex;
  return bytes;
}

function hasOwnState(job: Job): boolean {
  const { slot, movedSlot, progress, followUp } = job;
  return (
    hasFanIn(job) ||
    slot !== "" ||
    movedSlot !== undefined ||
    progress !== "" ||
    followUp !== undefined
  );
}

/** Compares two records, apart from their attempts and from the values that the page keeps in columns. */
function hasSameOptions(a: Job, b: Job): boolean {
  let field: keyof Job;
  for (field in b) {
    if (field === "ttlMs" || field === "expiresAt" || field === "cost" || field === "attempts")
      continue;
    if (a[field] !== b[field]) return false;
  }
  if ((a.cost === undefined) !== (b.cost === undefined)) return false;
  // The loop misses the optional fields that only `a` has.
  return a.isUnique === b.isUnique && a.tokenMin === b.tokenMin && a.ttlMs > 0 === b.ttlMs > 0;
}
