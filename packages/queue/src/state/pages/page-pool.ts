/**
 * Allocates the pages of a machine, resolves 32-bit message references, and recycles the memory that pages give up.
 *
 * Messages can be delivered in any order, so the pool does not wait for a page to become empty. It *reviews* a page
 * whose messages have changed: it shrinks or frees the lease columns, and packs the page if enough messages are gone.
 * The pages that were scheduled last are left alone. A queue that is drained in order therefore frees each page before
 * its review, and pays nothing for it.
 */

import { assert, must } from "@kqueuey/base";
import { LEASE_WORDS, NO_BASE } from "./lease-plane.ts";
import { isMostlyInFlight, shrinkLeaseRows } from "./lease-rows.ts";
import {
  firstPackedAt,
  packPage,
  SPARSE_POSITIONS,
  shrinkJobs,
  shrinkOriginPlane,
} from "./packing.ts";
import type { PageOwner, PageStart } from "./page.ts";
import { Page } from "./page.ts";
import { BASE_WORDS, PAGE_POSITIONS_MAX, PAGE_POSITIONS_MIN } from "./page-layout.ts";
import type { PageRuns } from "./page-runs.ts";
import { grownList, relistLeaseRows, SPARSE_ROWS_MIN, sparseList, takeRow } from "./sparse-rows.ts";

/** The maximum number of freed arrays of each kind that are kept per page size. */
const SPARE_MAX = 64;
/** The maximum number of freed sparse lease planes that are kept. One receive may need one for each message. */
const SPARE_SPARSE_MAX = 256;
/** The maximum number of pages that one call packs. A purge can make thousands of them sparse. */
const PACKED_PAGES_MAX = 256;
/** The limits of reviews, and those that make tests with few messages reach them. */
const REVIEWS = {
  lazy: { waitingMax: 16, sizeMin: 64, deadRowsMin: 64 },
  eager: { waitingMax: 0, sizeMin: 0, deadRowsMin: 2 },
} as const;
/** A value of `changesUntilReview` that does not run out. */
const NEVER = 0x3fff_ffff;
const SIZES = 6;
/** The null message reference. */
export const NO_REFERENCE = 0xffff_ffff;

/** Settings of a pool that only tests change. */
export interface PoolOptions {
  /** A page is packed at the latest when it has this many positions per live message. */
  readonly sparsePositions?: number;
  /** Whether every page that has changed is reviewed after the entry, however small it is. */
  readonly reviewsEagerly?: boolean;
}

interface ReviewLimits {
  /** The number of scheduled pages that are left alone. */
  readonly waitingMax: number;
  /** A smaller page is never reviewed, and its lease columns are always dense. */
  readonly sizeMin: number;
  /** A review packs a page if that frees this many rows. */
  readonly deadRowsMin: number;
}

interface SpareMemory {
  readonly bases: Uint32Array[];
  readonly bitmaps: Uint32Array[];
  readonly leases: Uint32Array[];
}

/** All pages of a machine, by index. */
export class PagePool<Owner extends PageOwner = PageOwner> {
  readonly #pages: (Page<Owner> | undefined)[] = [];
  readonly #freeIndexes: number[] = [];
  readonly #spare: readonly SpareMemory[] = Array.from({ length: SIZES }, () => ({
    bases: [],
    bitmaps: [],
    leases: [],
  }));
  /** Pages that are waiting to be packed. Those that become empty first are skipped. */
  readonly #sparse: Page<Owner>[] = [];
  readonly #sparsePositions: number;
  /** The pages that are waiting for a review, oldest first. */
  readonly #unreviewed = new Set<Page<Owner>>();
  readonly #reviews: ReviewLimits;
  /** Freed sparse lease planes of the smallest size. The three stacks have the same length. */
  readonly #spareLists: number[][] = [];
  readonly #spareLeases: Uint32Array[] = [];
  readonly #spareMarks: (Uint8Array | undefined)[] = [];

  constructor({ sparsePositions = SPARSE_POSITIONS, reviewsEagerly = false }: PoolOptions = {}) {
    this.#sparsePositions = sparsePositions;
    this.#reviews = reviewsEagerly ? REVIEWS.eager : REVIEWS.lazy;
  }

  /** Allocates a page. Without `runs`, the contents of its rows are undefined until written. */
  allocate(start: PageStart<Owner>, runs?: PageRuns): Page<Owner> {
    const { size } = start;
    assert(size >= PAGE_POSITIONS_MIN && size <= PAGE_POSITIONS_MAX, "page size out of range");
    const index = this.#freeIndexes.pop() ?? this.#pages.length;
    assert(index < 0x7f_ffff, "too many pages for 32-bit message references");
    const spare = this.#spareFor(size);
    const page = new Page(index, start, {
      base: runs ?? spare.bases.pop() ?? new Uint32Array(size * BASE_WORDS),
      ready: spare.bitmaps.pop() ?? new Uint32Array(2 * Math.ceil(size / 32)),
    });
    this.#pages[index] = page;
    return page;
  }

  /** Gives a position a row in the lease columns if it has none. Its lease words are undefined until written. */
  ensureLeaseRow(page: Page<Owner>, position: number): void {
    if (page.lease === undefined) this.#addLeasePlane(page);
    const list = page.leasePositions;
    if (list === undefined || takeRow(list, position)) return;
    const grown = grownList(page, list, position);
    if (grown === undefined) this.ensureLeasePlane(page);
    else relistLeaseRows(page, grown);
  }

  /** Returns a dense lease plane for the page, which has a row for every position. */
  ensureLeasePlane(page: Page<Owner>): Uint32Array {
    if (page.leasePositions !== undefined) relistLeaseRows(page, undefined);
    else if (page.lease !== undefined) return page.lease;
    const spares = page.rows === undefined ? this.#spareFor(page.size).leases : undefined;
    page.lease ??= spares?.pop() ?? new Uint32Array(page.rowCount * LEASE_WORDS);
    this.scheduleReview(page);
    return page.lease;
  }

  /** The plane is dense while few pages are in use, which is the sign of a drain in order. */
  #addLeasePlane(page: Page<Owner>): void {
    const { waitingMax, sizeMin } = this.#reviews;
    if (page.size < sizeMin || this.#unreviewed.size < waitingMax) {
      this.ensureLeasePlane(page);
      return;
    }
    page.leasePositions = this.#spareLists.pop() ?? sparseList([], SPARSE_ROWS_MIN);
    page.lease = this.#spareLeases.pop() ?? new Uint32Array(SPARSE_ROWS_MIN * LEASE_WORDS);
    page.marks = this.#spareMarks.pop();
    this.scheduleReview(page);
  }

  /** Schedules a review of the page's memory. */
  scheduleReview(page: Page<Owner>): void {
    page.changesUntilReview = NEVER;
    if (page.size >= this.#reviews.sizeMin) this.#unreviewed.add(page);
  }

  /** Called when a page stops accepting messages, which makes it eligible for packing. */
  onClosed(page: Page<Owner>): void {
    if (page.rows !== undefined) return;
    page.packAt = firstPackedAt(page.size, this.#sparsePositions);
    if (page.live <= page.packAt) this.schedulePacking(page);
  }

  /** Schedules a sparse page for packing. */
  schedulePacking(page: Page<Owner>): void {
    page.packAt = 0;
    this.#sparse.push(page);
  }

  /** Reviews and packs scheduled pages. Call it only between entries, when no operation on a message is in progress. */
  packSparse(): void {
    if (this.#sparse.length > 0) {
      for (const page of this.#sparse.splice(-PACKED_PAGES_MAX))
        if (page.live > 0 && !page.purged) this.#pack(page);
    }
    const { waitingMax } = this.#reviews;
    if (this.#unreviewed.size <= waitingMax) return;
    // The work is proportional to the changes that have scheduled these pages.
    for (const page of this.#unreviewed) {
      this.#review(page);
      if (this.#unreviewed.size <= waitingMax) return;
    }
  }

  /** Shrinks a page that has just been decoded, whose planes are all dense. */
  shrinkLoaded(page: Page<Owner>): void {
    this.packSparse();
    if (page.size < this.#reviews.sizeMin) return;
    shrinkOriginPlane(page);
    this.#review(page);
  }

  #review(page: Page<Owner>): void {
    this.#unreviewed.delete(page);
    if (page.purged) return;
    const users = page.lease === undefined ? 0 : shrinkLeaseRows(page);
    if (users === 0) this.#freeLeaseColumns(page);
    // A review visits the rows in use, so the next one waits until half as many changes have paid for it.
    page.changesUntilReview = users >>> 1;
    if (this.#isWorthPacking(page)) this.#pack(page);
    else shrinkJobs(page);
  }

  /** Packing ends the use of ranges, so it spares a page whose fresh messages are being delivered in order. */
  #isWorthPacking(page: Page<Owner>): boolean {
    const isClosed = page.packAt > 0;
    if (!isClosed || page.rowCount - page.live < this.#reviews.deadRowsMin) return false;
    return (page.freshCount === 0 || page.chain !== undefined) && !isMostlyInFlight(page);
  }

  #pack(page: Page<Owner>): void {
    this.#recyclePlanes(page);
    packPage(page);
  }

  #freeLeaseColumns(page: Page<Owner>): void {
    const { lease, leasePositions: list } = page;
    if (lease === undefined) return;
    if (list?.length === SPARSE_ROWS_MIN && this.#spareLists.length < SPARE_SPARSE_MAX) {
      this.#spareLists.push(list);
      this.#spareLeases.push(lease);
      this.#spareMarks.push(page.marks);
    }
    this.#recycleDenseLeasePlane(page);
    page.lease = undefined;
    page.leasePositions = undefined;
    page.tokenBase = NO_BASE;
    page.tokenHighs = undefined;
    page.firstReceivedBase = NO_BASE;
    page.firstReceivedHighs = undefined;
    page.marks = undefined;
    page.interruptions = undefined;
    page.receivers = undefined;
  }

  /** Frees a page and recycles its memory. Nothing may refer to the page any more. */
  free(page: Page<Owner>): void {
    assert(this.#pages[page.index] === page, "a page must not be freed twice");
    this.#pages[page.index] = undefined;
    this.#freeIndexes.push(page.index);
    this.#unreviewed.delete(page);
    const { bitmaps } = this.#spareFor(page.size);
    if (bitmaps.length < SPARE_MAX) bitmaps.push(page.ready.fill(0));
    this.#recyclePlanes(page);
  }

  /** Keeps the planes for the next page of this size. The planes of a packed page are too small to reuse. */
  #recyclePlanes(page: Page<Owner>): void {
    if (page.rows !== undefined) return;
    const { bases } = this.#spareFor(page.size);
    if (bases.length < SPARE_MAX) bases.push(page.base);
    this.#recycleDenseLeasePlane(page);
  }

  #recycleDenseLeasePlane({ size, rows, lease, leasePositions }: Page<Owner>): void {
    if (lease === undefined || (rows ?? leasePositions) !== undefined) return;
    const { leases } = this.#spareFor(size);
    if (leases.length < SPARE_MAX) leases.push(lease);
  }

  /** Returns the page of a reference. A reference is page index * 512 + position. */
  pageOf(reference: number): Page<Owner> {
    return must(
      this.#pages[reference >>> 9],
      "the page of a message reference, which must not have been freed",
    );
  }

  /** Yields every page, in no particular order. */
  *all(): Iterable<Page<Owner>> {
    for (const page of this.#pages) if (page !== undefined) yield page;
  }

  /** The size in bytes of the used part of the page table and its free list. */
  get tableBytes(): number {
    return (this.#pages.length + this.#freeIndexes.length) * 8;
  }

  /** The size in bytes of the recycled memory. */
  get spareBytes(): number {
    let bytes = this.#spareLeases.length * SPARSE_ROWS_MIN * LEASE_WORDS * 4;
    for (const { bases, bitmaps, leases } of this.#spare) {
      for (const array of [...bases, ...bitmaps, ...leases]) bytes += array.byteLength;
    }
    return bytes;
  }

  #spareFor(size: number): SpareMemory {
    return must(this.#spare[31 - Math.clz32(size) - 4], "a valid page size");
  }
}

/** Returns the 32-bit reference to a position. */
export function referenceTo(page: Page, position: number): number {
  return page.index * PAGE_POSITIONS_MAX + position;
}

/** Returns the position of a reference. */
export function positionOf(reference: number): number {
  return reference & (PAGE_POSITIONS_MAX - 1);
}
