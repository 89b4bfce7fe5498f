/** A page of the message index, with the accessors for the words that page-layout.ts describes. */

import { assert, type ByteWriter, must } from "@kqueuey/base";
import type { LevelRules } from "../../format/level-rules.ts";
import {
  isLastFailure,
  lastAttempt,
  type PackedAttempts,
} from "../../format/messages/failed-attempts.ts";
import type { Job } from "../../format/messages/job-record.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { MARK, type Mark, UNIT_KIND, type Unit, unitKey } from "../units/units.ts";
import { type FailureReasons, IN_LAST_ATTEMPT } from "./failure-reasons.ts";
import { clearStopping } from "./interruptions.ts";
import { CRASHES_MASK, keepMarks } from "./lease-marks.ts";
import {
  baseFor,
  COUNT_IN_TABLE,
  FIRST_RECEIVED_WORD,
  isNear,
  LEASE_MS_BITS,
  LEASE_MS_MASK,
  LEASE_WORDS,
  type Lease,
  NEXT_WORD,
  NO_BASE,
  PREVIOUS_WORD,
  TOKEN_WORD,
  widenColumn,
} from "./lease-plane.ts";
import { enqueuedSecondAt, type Origin, POSTPONEMENTS_SHIFT, writeOrigin } from "./origin.ts";
import { encodePage } from "./page-encoding.ts";
import { PageJobs } from "./page-jobs.ts";
import {
  BASE_WORDS,
  checkField,
  FLAG_FAILED,
  FLAG_LEASE,
  FLAG_ORIGIN,
  GROUP_BITS,
  OFFSET_BITS,
  ORIGIN_WORDS,
  STATE_MASK,
} from "./page-layout.ts";
import type { Receiver } from "./page-receivers.ts";
import { expandRuns, type PageRuns } from "./page-runs.ts";

const HIGH = 0x1_0000_0000;

/** The parts of its queue that a page needs. */
export interface PageOwner {
  readonly id: number;
  /** Receive counts that are too large for a position, by sequence number. */
  readonly countsInTable: Map<number, number>;
  /** The last failure reason of each failed message, by sequence number. */
  readonly failures: FailureReasons;
  jobRecordBytes: number;
  bodyBytes: number;
}

/** The fixed properties of a new page. */
export interface PageStart<Owner extends PageOwner = PageOwner> {
  readonly number: number;
  readonly queue: Owner;
  readonly size: number;
  readonly firstSequence: number;
  readonly baseSecond: number;
}

/** The initial arrays of a page: the base plane or its runs, and the ready bitmaps (fresh, then redelivered). */
export interface PageMemory {
  readonly base: Uint32Array | PageRuns;
  readonly ready: Uint32Array;
}

/** The metadata of up to 512 consecutive messages of a queue. Each page is one checkpoint unit. */
export class Page<Owner extends PageOwner = PageOwner> implements Unit {
  /** The page's index in the pool, used in message references. It differs between replicas. */
  readonly index: number;
  readonly key: number;
  readonly queue: Owner;
  readonly size: number;
  readonly firstSequence: number;
  readonly baseSecond: number;
  #base: Uint32Array | undefined = undefined;
  /**
   * Takes the place of the base plane from the load of a checkpoint until the first access to any row. Code that
   * visits every page in one step must use this instead of the rows, or it would expand a whole backlog at once.
   */
  runs: PageRuns | undefined = undefined;
  readonly ready: Uint32Array;
  /** In a packed page, the row of each position. Positions that were dead at packing share row 0, which is all zero. */
  rows: Uint8Array | Uint16Array | undefined = undefined;
  /** The live message count at which the page will be packed, or 0 for never. */
  packAt = 0;
  /** The number of state changes of messages after which the pool reviews the page's memory. */
  changesUntilReview = 1;
  /** The position of each row of the lease columns, while they are sparse. See sparse-rows.ts. */
  leasePositions: number[] | undefined = undefined;
  lease: Uint32Array | undefined = undefined;
  /** The base of the lease plane's token offsets. `tokenHighs` replaces it once the column is wide. */
  tokenBase: number = NO_BASE;
  tokenHighs: Uint16Array | undefined = undefined;
  /** The base of the first-receive time offsets. `firstReceivedHighs` replaces it once the column is wide. */
  firstReceivedBase: number = NO_BASE;
  firstReceivedHighs: Uint16Array | undefined = undefined;
  marks: Uint8Array | undefined = undefined;
  interruptions: Uint8Array | undefined = undefined;
  originPositions: number[] | undefined = undefined;
  origin: Uint32Array | undefined = undefined;
  notifications: Uint32Array | undefined = undefined;
  /** False if no message of the page has an origin queue. It may differ between replicas. */
  hasMovedMessages = false;
  /** Only in FIFO queues. */
  chain: Uint32Array | undefined = undefined;
  /** Only in standard queues, from the first ready or delayed message with a group or a priority. */
  tree: Uint32Array | undefined = undefined;
  /** The job records by position, from the first message that has one. A packed page drops them with the last one. */
  jobs: PageJobs | undefined = undefined;
  /** Who last received each message, by lease row. Only in queues that keep history. */
  receivers: (Receiver | undefined)[] | undefined = undefined;
  /** False if a later position may have a body in an earlier entry. It may differ between replicas. */
  isInLogOrder = true;
  /** The number of positions assigned so far. */
  used = 0;
  /** The number of positions whose message has not been deleted. */
  live = 0;
  freshCount = 0;
  redeliveredCount = 0;
  /**
   * The number of ready messages with a group or a priority in a standard queue. These are not in the ready bitmaps.
   */
  groupedReady = 0;
  /** How many of those have been received before. */
  groupedRedelivered = 0;
  /** A lower bound of the enqueue seconds of the live messages. */
  oldestSecond: number = Number.POSITIVE_INFINITY;
  /** True once the page is purged: it is no longer part of the state and is waiting to be swept. */
  purged = false;
  mark: Mark = MARK.clean;
  position = 0;
  saved = false;

  constructor(index: number, start: PageStart<Owner>, memory: PageMemory) {
    this.index = index;
    this.key = unitKey(UNIT_KIND.page, start.number);
    this.queue = start.queue;
    this.size = start.size;
    this.firstSequence = start.firstSequence;
    this.baseSecond = start.baseSecond;
    if (memory.base instanceof Uint32Array) this.#base = memory.base;
    else this.runs = memory.base;
    this.ready = memory.ready;
  }

  get base(): Uint32Array {
    return this.#base ?? this.#expand();
  }

  set base(plane: Uint32Array) {
    this.#base = plane;
    this.runs = undefined;
  }

  #expand(): Uint32Array {
    const plane = expandRuns(must(this.runs, "the runs of a page without rows"), this.size);
    this.base = plane;
    return plane;
  }

  /** The size in bytes of the base plane. Runs count as expanded, so that draining a backlog needs no more memory. */
  get baseBytes(): number {
    return this.rowCount * BASE_WORDS * Uint32Array.BYTES_PER_ELEMENT;
  }

  get full(): boolean {
    return this.used === this.size;
  }

  /** Returns the position's row in the planes. */
  row(position: number): number {
    return this.rows === undefined ? position : (this.rows[position] ?? 0);
  }

  /** Returns the position's row in the lease columns, or -1 if they are sparse and have none for it. */
  leaseRow(position: number): number {
    if (this.leasePositions !== undefined) return this.leasePositions.indexOf(position);
    return this.rows === undefined ? position : (this.rows[position] ?? 0);
  }

  /** Returns the position's row in the origin plane, or -1 if that is sparse and has none for it. */
  originRow(position: number): number {
    if (this.originPositions !== undefined) return this.originPositions.indexOf(position);
    return this.rows === undefined ? position : (this.rows[position] ?? 0);
  }

  /** The number of rows in each dense plane. */
  get rowCount(): number {
    return this.#base === undefined ? this.size : this.#base.length / BASE_WORDS;
  }

  flags(position: number): number {
    return (this.base[this.row(position) * BASE_WORDS + 1] ?? 0) & 0xff;
  }

  state(position: number): number {
    return (this.base[this.row(position) * BASE_WORDS + 1] ?? 0) & STATE_MASK;
  }

  setState(position: number, state: number): void {
    const at = this.row(position) * BASE_WORDS + 1;
    this.base[at] = ((this.base[at] ?? 0) & ~STATE_MASK) | state;
  }

  setFlag(position: number, flag: number): void {
    const at = this.row(position) * BASE_WORDS + 1;
    this.base[at] = (this.base[at] ?? 0) | flag;
  }

  clearFlag(position: number, flag: number): void {
    const at = this.row(position) * BASE_WORDS + 1;
    this.base[at] = (this.base[at] ?? 0) & ~flag;
  }

  entry(position: number): number {
    const at = this.row(position) * BASE_WORDS;
    return (this.base[at] ?? 0) + ((this.base[at + 5] ?? 0) >>> 24) * HIGH;
  }

  offset(position: number): number {
    return (this.base[this.row(position) * BASE_WORDS + 1] ?? 0) >>> 8;
  }

  sizeClass(position: number): number {
    return (this.base[this.row(position) * BASE_WORDS + 3] ?? 0) & 0xff;
  }

  /** Returns the number of the message's group within its queue, or 0 if it has none. */
  group(position: number): number {
    return (this.base[this.row(position) * BASE_WORDS + 3] ?? 0) >>> 8;
  }

  setGroup(position: number, group: number): void {
    const at = this.row(position) * BASE_WORDS + 3;
    this.base[at] = (checkField(group, GROUP_BITS) << 8) | ((this.base[at] ?? 0) & 0xff);
  }

  /** Returns the next message in the group. */
  next(position: number): number {
    return this.base[this.row(position) * BASE_WORDS + 4] ?? 0;
  }

  setNext(position: number, reference: number): void {
    this.base[this.row(position) * BASE_WORDS + 4] = reference;
  }

  /** Returns the previous message in the group. */
  previous(position: number): number {
    return this.chain?.[this.row(position)] ?? 0;
  }

  setPrevious(position: number, reference: number): void {
    if (this.chain !== undefined) this.chain[this.row(position)] = reference;
  }

  setLinks(position: number, previous: number, next: number): void {
    this.setPrevious(position, previous);
    this.setNext(position, next);
  }

  visibleAt(position: number): number {
    const at = this.row(position) * BASE_WORDS;
    return (this.base[at + 2] ?? 0) + (((this.base[at + 5] ?? 0) >>> 16) & 0xff) * HIGH;
  }

  setVisibleAt(position: number, time: number): void {
    const at = this.row(position) * BASE_WORDS;
    assert(time >= 0 && time < 0x100 * HIGH, "cluster time must fit in 40 bits");
    this.base[at + 2] = time;
    const word = (this.base[at + 5] ?? 0) & 0xff00ffff;
    this.base[at + 5] = word | (Math.floor(time / HIGH) << 16);
  }

  /** Returns the cluster second from which retention counts. It may be negative, or in the future. */
  enqueuedSecond(position: number): number {
    if ((this.flags(position) & FLAG_ORIGIN) !== 0 && this.origin !== undefined) {
      return enqueuedSecondAt(this.origin, this.originRow(position));
    }
    return this.storedSecond(position);
  }

  /** Returns the cluster second in which the position was filled. */
  storedSecond(position: number): number {
    return this.baseSecond + ((this.base[this.row(position) * BASE_WORDS + 5] ?? 0) & 0xffff);
  }

  /** Fills the base words of the next position and returns that position. The caller must then set its state. */
  append(entry: number, offset: number, rest: { sizeClass: number; second: number }): number {
    // Assert, because a typed array silently ignores writes beyond its end.
    assert(!this.full, "cannot append to a full page");
    assert(this.rows === undefined, "cannot append to a packed page");
    const position = this.used;
    const at = position * BASE_WORDS;
    const base = this.base;
    base[at] = entry;
    base[at + 1] = checkField(offset, OFFSET_BITS) << 8;
    base[at + 2] = 0;
    base[at + 3] = rest.sizeClass;
    base[at + 4] = 0;
    base[at + 5] = (Math.floor(entry / HIGH) << 24) | checkField(rest.second - this.baseSecond, 16);
    this.used = position + 1;
    this.live += 1;
    this.queue.bodyBytes += sizeOfClass(rest.sizeClass);
    if (rest.second < this.oldestSecond) this.oldestSecond = rest.second;
    return position;
  }

  /** Points a message at another body record. */
  replaceBody(position: number, entry: number, offset: number, sizeClass: number): void {
    const at = this.row(position) * BASE_WORDS;
    const { base } = this;
    this.isInLogOrder = false;
    this.queue.bodyBytes += sizeOfClass(sizeClass) - sizeOfClass(this.sizeClass(position));
    base[at] = entry;
    base[at + 1] = (checkField(offset, OFFSET_BITS) << 8) | this.flags(position);
    base[at + 3] = (this.group(position) << 8) | sizeClass;
    base[at + 5] = (Math.floor(entry / HIGH) << 24) | ((base[at + 5] ?? 0) & 0xff_ffff);
  }

  job(position: number): Job | undefined {
    return this.jobs?.get(position);
  }

  setJob(position: number, job: Job | undefined): void {
    if (this.jobs === undefined && job === undefined) return;
    this.jobs ??= new PageJobs(this.firstSequence, this.size, this.full);
    // The failure reason may be stored in the attempts that are being replaced, or may now be stored in the new ones.
    const changesAttempts = this.jobs.attempts(position) !== (job?.attempts ?? "");
    const failure = changesAttempts ? this.failure(position) : "";
    this.queue.jobRecordBytes += this.jobs.set(position, job);
    if (failure !== "") this.setFailure(position, failure);
  }

  attempts(position: number): PackedAttempts {
    return this.jobs?.attempts(position) ?? "";
  }

  /** Stops assigning positions. The unused positions are marked as dead. */
  close(): void {
    if (this.rows === undefined) this.base.fill(0, this.used * BASE_WORDS);
    this.used = this.size;
  }

  token(position: number): number {
    const word = this.lease?.[this.leaseRow(position) * LEASE_WORDS + TOKEN_WORD] ?? 0;
    if (this.tokenHighs !== undefined)
      return word + (this.tokenHighs[this.leaseRow(position)] ?? 0) * HIGH;
    return word === 0 ? 0 : this.tokenBase + word;
  }

  leaseMs(position: number): number {
    return this.leaseMsAndCount(position) & LEASE_MS_MASK;
  }

  firstReceived(position: number): number {
    const word = this.lease?.[this.leaseRow(position) * LEASE_WORDS + FIRST_RECEIVED_WORD] ?? 0;
    const highs = this.firstReceivedHighs;
    if (highs !== undefined) return word + (highs[this.leaseRow(position)] ?? 0) * HIGH;
    return word === 0 ? 0 : this.firstReceivedBase + word;
  }

  /** Returns the word of the lease plane that has the lease duration and the receive count. */
  leaseMsAndCount(position: number): number {
    return this.lease?.[this.leaseRow(position) * LEASE_WORDS + 1] ?? 0;
  }

  /** Returns the number of receives so far, excluding those that were undone. */
  receiveCount(position: number): number {
    if ((this.flags(position) & FLAG_LEASE) === 0) return 0;
    const count = this.leaseMsAndCount(position) >>> LEASE_MS_BITS;
    return count < COUNT_IN_TABLE ? count : this.#countInTable(position);
  }

  #countInTable(position: number): number {
    return this.queue.countsInTable.get(this.firstSequence + position) ?? COUNT_IN_TABLE;
  }

  hasFailure(position: number): boolean {
    return (this.flags(position) & FLAG_FAILED) !== 0;
  }

  /** Returns the message's last failure reason, or "" if it has none. */
  failure(position: number): string {
    if ((this.flags(position) & FLAG_FAILED) === 0) return "";
    const stored = this.queue.failures.get(this.firstSequence + position) ?? "";
    if (stored !== IN_LAST_ATTEMPT) return stored;
    return lastAttempt(this.attempts(position))?.failure ?? "";
  }

  setFailure(position: number, failure: string): void {
    const sequence = this.firstSequence + position;
    if (failure === "") {
      this.clearFlag(position, FLAG_FAILED);
      this.queue.failures.delete(sequence);
      return;
    }
    this.setFlag(position, FLAG_FAILED);
    const isInLastAttempt = isLastFailure(this.attempts(position), failure);
    this.queue.failures.set(sequence, isInLastAttempt ? IN_LAST_ATTEMPT : failure);
  }

  /** Returns the number of receives in this queue, excluding those from before the message was moved here. */
  receivesHere(position: number): number {
    const flags = this.flags(position);
    if ((flags & FLAG_LEASE) === 0) return 0;
    const count = this.receiveCount(position);
    return (flags & FLAG_ORIGIN) === 0 ? count : count - this.countOnArrival(position);
  }

  countOnArrival(position: number): number {
    if ((this.flags(position) & FLAG_ORIGIN) === 0) return 0;
    return this.origin?.[this.originRow(position) * ORIGIN_WORDS + 6] ?? 0;
  }

  /** Writes the lease words except the deadline links, and sets `FLAG_LEASE`. The position must have a lease row. */
  setLease(position: number, value: Lease): void {
    const lease = this.lease;
    const at = this.leaseRow(position) * LEASE_WORDS;
    assert(lease !== undefined && at >= 0, "setting a lease requires a row in the lease plane");
    if (value.count >= COUNT_IN_TABLE) {
      this.queue.countsInTable.set(this.firstSequence + position, value.count);
    } else if (this.queue.countsInTable.size > 0) {
      this.queue.countsInTable.delete(this.firstSequence + position);
    }
    const count = Math.min(value.count, COUNT_IN_TABLE);
    const token = value.token - this.tokenBase;
    const firstReceived = value.firstReceived - this.firstReceivedBase;
    lease[at + TOKEN_WORD] = isNear(token) ? token : this.#farToken(lease, position, value.token);
    lease[at + 1] = checkField(value.leaseMs, LEASE_MS_BITS) | (count << LEASE_MS_BITS);
    lease[at + FIRST_RECEIVED_WORD] = isNear(firstReceived)
      ? firstReceived
      : this.#farFirstReceived(lease, position, value.firstReceived);
    this.setFlag(position, FLAG_LEASE);
    // The other marks describe the previous token.
    keepMarks(this, position, CRASHES_MASK);
    clearStopping(this, position);
  }

  /**
   * Returns the word to store for a token that does not fit as an offset from the base. If there is no base yet, the
   * token sets it. Otherwise the column is widened.
   */
  #farToken(lease: Uint32Array, position: number, token: number): number {
    if (this.tokenHighs === undefined) {
      if (token === 0) return 0;
      if (this.tokenBase === NO_BASE) {
        this.tokenBase = baseFor(token);
        return token - this.tokenBase;
      }
      this.tokenHighs = widenColumn(lease, TOKEN_WORD, this.tokenBase);
      this.tokenBase = NO_BASE;
    }
    this.tokenHighs[this.leaseRow(position)] = Math.floor(token / HIGH);
    return token;
  }

  #farFirstReceived(lease: Uint32Array, position: number, firstReceived: number): number {
    if (this.firstReceivedHighs === undefined) {
      if (firstReceived === 0) return 0;
      if (this.firstReceivedBase === NO_BASE) {
        this.firstReceivedBase = baseFor(firstReceived);
        return firstReceived - this.firstReceivedBase;
      }
      const base = this.firstReceivedBase;
      this.firstReceivedHighs = widenColumn(lease, FIRST_RECEIVED_WORD, base);
      this.firstReceivedBase = NO_BASE;
    }
    this.firstReceivedHighs[this.leaseRow(position)] = Math.floor(firstReceived / HIGH);
    return firstReceived;
  }

  setLeaseMs(position: number, leaseMs: number): void {
    this.#writeLeaseMs(position, checkField(leaseMs, LEASE_MS_BITS));
  }

  /** Overwrites the receive count too, as every replica must for an entry without the rule `boundsLeaseStart`. */
  replayNegativeLeaseMs(position: number, leaseMs: number): void {
    this.#writeLeaseMs(position, leaseMs);
  }

  #writeLeaseMs(position: number, leaseMs: number): void {
    if (this.lease === undefined) return;
    const at = this.leaseRow(position) * LEASE_WORDS + 1;
    this.lease[at] = ((this.lease[at] ?? 0) & ~LEASE_MS_MASK) | leaseMs;
  }

  /** The size in bytes of the lease plane and its wide columns. */
  get leaseBytes(): number {
    const wide = this.tokenHighs?.byteLength ?? 0;
    return (this.lease?.byteLength ?? 0) + wide + (this.firstReceivedHighs?.byteLength ?? 0);
  }

  originQueue(position: number): number {
    return this.#originPart(position, 0, this.#originWord(position, 3) & 0xffff);
  }

  originSequence(position: number): number {
    return this.#originPart(position, 1, this.#originWord(position, 3) >>> 16);
  }

  sourceQueue(position: number): number {
    return this.#originPart(position, 2, this.#originWord(position, 4) & 0xffff);
  }

  /** Returns how often workers have postponed the message in this queue. */
  postponements(position: number): number {
    if ((this.flags(position) & FLAG_ORIGIN) === 0) return 0;
    return this.#originWord(position, 4) >>> POSTPONEMENTS_SHIFT;
  }

  #originPart(position: number, word: number, high: number): number {
    if ((this.flags(position) & FLAG_ORIGIN) === 0) return 0;
    return this.#originWord(position, word) + high * HIGH;
  }

  #originWord(position: number, word: number): number {
    return this.origin?.[this.originRow(position) * ORIGIN_WORDS + word] ?? 0;
  }

  /** Writes the origin words and sets `FLAG_ORIGIN`. */
  setOrigin(position: number, origin: Origin): void {
    writeOrigin(this, position, origin);
    this.setFlag(position, FLAG_ORIGIN);
    this.hasMovedMessages ||= origin.queue !== 0;
    if (origin.enqueuedSecond < this.oldestSecond) this.oldestSecond = origin.enqueuedSecond;
  }

  /** Stores the tag and the target queue of an outbox message, over the lease duration and the deadline links. */
  setTarget(position: number, tag: number, queue: number): void {
    const lease = this.lease;
    assert(lease !== undefined, "an outbox message requires a lease plane");
    this.setLeaseMs(position, tag);
    lease[this.leaseRow(position) * LEASE_WORDS + NEXT_WORD] = queue;
    lease[this.leaseRow(position) * LEASE_WORDS + PREVIOUS_WORD] = Math.floor(queue / HIGH);
  }

  targetQueue(position: number): number {
    const at = this.leaseRow(position) * LEASE_WORDS;
    return (this.lease?.[at + NEXT_WORD] ?? 0) + (this.lease?.[at + PREVIOUS_WORD] ?? 0) * HIGH;
  }

  /** Sets a position's bit in the fresh or redelivered bitmap. Returns true if that bitmap was empty. */
  setReady(position: number, redelivered: boolean): boolean {
    const word = (position >>> 5) + (redelivered ? this.ready.length >>> 1 : 0);
    this.ready[word] = (this.ready[word] ?? 0) | (1 << (position & 31));
    if (redelivered) {
      this.redeliveredCount += 1;
      return this.redeliveredCount === 1;
    }
    this.freshCount += 1;
    return this.freshCount === 1;
  }

  /** Sets the bits of all used positions in the fresh bitmap, which must be empty. */
  setAllFresh(): void {
    const { ready, used } = this;
    ready.fill(0xffff_ffff, 0, used >>> 5);
    if (used % 32 > 0) ready[used >>> 5] = ~(-1 << (used % 32));
    this.freshCount = used;
  }

  /** Clears a position's bit in the fresh or redelivered bitmap. Returns true if that bitmap is now empty. */
  clearReady(position: number, redelivered: boolean): boolean {
    const word = (position >>> 5) + (redelivered ? this.ready.length >>> 1 : 0);
    this.ready[word] = (this.ready[word] ?? 0) & ~(1 << (position & 31));
    if (redelivered) {
      this.redeliveredCount -= 1;
      return this.redeliveredCount === 0;
    }
    this.freshCount -= 1;
    return this.freshCount === 0;
  }

  isReady(position: number, redelivered: boolean): boolean {
    const word = (position >>> 5) + (redelivered ? this.ready.length >>> 1 : 0);
    return (((this.ready[word] ?? 0) >>> (position & 31)) & 1) === 1;
  }

  /** Returns the first position at or after `from` in the fresh or redelivered bitmap, or -1. */
  nextReady(from: number, redelivered: boolean): number {
    const words = this.ready.length >>> 1;
    const start = redelivered ? words : 0;
    let word = from >>> 5;
    if (word >= words) return -1;
    let bits = (this.ready[start + word] ?? 0) & (-1 << (from & 31));
    while (bits === 0) {
      word += 1;
      if (word >= words) return -1;
      bits = this.ready[start + word] ?? 0;
    }
    return word * 32 + (31 - Math.clz32(bits & -bits));
  }

  encode(writer: ByteWriter, rules?: LevelRules): void {
    encodePage(writer, this, rules?.storesPageRuns === true);
  }
}
