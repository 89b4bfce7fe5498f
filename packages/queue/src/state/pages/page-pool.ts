/** Allocates the pages of a machine, resolves 32-bit message references, and recycles the memory of freed pages. */

import { assert, must } from "@kqueuey/base";
import { LEASE_WORDS } from "./lease-plane.ts";
import { firstPackedAt, packPage, SPARSE_POSITIONS } from "./packing.ts";
import type { PageOwner, PageStart } from "./page.ts";
import { Page } from "./page.ts";
import { BASE_WORDS, PAGE_POSITIONS_MAX, PAGE_POSITIONS_MIN } from "./page-layout.ts";
import type { PageRuns } from "./page-runs.ts";

/** The maximum number of freed arrays of each kind that are kept per page size. */
const SPARE_MAX = 64;
/** The maximum number of pages that one call packs. A purge can make thousands of them sparse. */
const PACKED_PAGES_MAX = 256;
const SIZES = 6;
/** The null message reference. */
export const NO_REFERENCE = 0xffff_ffff;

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

  constructor(sparsePositions: number = SPARSE_POSITIONS) {
    this.#sparsePositions = sparsePositions;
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

  /** Allocates the page's lease plane if it has none. Its contents are undefined until written. */
  ensureLeasePlane(page: Page<Owner>): void {
    if (page.lease !== undefined) return;
    const spare = page.rows === undefined ? this.#spareFor(page.size).leases.pop() : undefined;
    page.lease = spare ?? new Uint32Array(page.rowCount * LEASE_WORDS);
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

  /** Packs some scheduled pages. Call it only between entries, when no operation on a message is in progress. */
  packSparse(): void {
    if (this.#sparse.length === 0) return;
    for (const page of this.#sparse.splice(-PACKED_PAGES_MAX)) {
      if (page.live === 0 || page.purged) continue;
      this.#recyclePlanes(page);
      packPage(page);
    }
  }

  /** Frees a page and recycles its memory. Nothing may refer to the page any more. */
  free(page: Page<Owner>): void {
    assert(this.#pages[page.index] === page, "a page must not be freed twice");
    this.#pages[page.index] = undefined;
    this.#freeIndexes.push(page.index);
    const { bitmaps } = this.#spareFor(page.size);
    if (bitmaps.length < SPARE_MAX) bitmaps.push(page.ready.fill(0));
    this.#recyclePlanes(page);
  }

  /** Keeps the planes for the next page of this size. The planes of a packed page are too small to reuse. */
  #recyclePlanes({ size, rows, base, lease }: Page<Owner>): void {
    if (rows !== undefined) return;
    const { bases, leases } = this.#spareFor(size);
    if (bases.length < SPARE_MAX) bases.push(base);
    if (lease !== undefined && leases.length < SPARE_MAX) leases.push(lease);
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
    let bytes = 0;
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
