/**
 * A file on the simulated disk, with two views: what a reader sees now (`current`, the page cache) and what would
 * survive a power loss (`durable`). Pages are immutable, so both views and disk images share them. An absent page holds
 * zeroes.
 */
import { assert, type Prng } from "@kqueuey/base";

const PAGE_BYTES = 4096;
/** A sector is written atomically. Anything larger can tear. */
const SECTOR_BYTES = 512;

/** What an fsync makes durable: the dirty pages and the file length at the time of the request. */
export interface DirtyPages {
  readonly pages: ReadonlyMap<number, Uint8Array | undefined>;
  readonly bytes: number;
}

/** Which unsynced sectors survive a power loss. */
type Survival = "none" | "all" | "prefix" | "any";

/** The cached and durable contents of one file. */
export class SimulatedFile {
  readonly kind = "file";
  #current = new Map<number, Uint8Array>();
  #durable = new Map<number, Uint8Array>();
  #bytes = 0;
  #durableBytes = 0;
  /** The pages that the next fsync makes durable. */
  readonly #dirty = new Set<number>();
  /** Pages that a failed fsync marked clean. As on Linux, no later fsync writes them. */
  readonly #abandoned = new Set<number>();

  /** Returns an independent file in which the current contents are durable. */
  copy(): SimulatedFile {
    const copy = new SimulatedFile();
    copy.#current = new Map(this.#current);
    copy.#durable = new Map(this.#current);
    copy.#bytes = this.#bytes;
    copy.#durableBytes = this.#bytes;
    return copy;
  }

  /** Length in bytes as a reader sees it. */
  get bytes(): number {
    return this.#bytes;
  }

  read(position: number, length: number): Uint8Array {
    const end = Math.min(position + length, this.#bytes);
    const result = new Uint8Array(Math.max(0, end - position));
    for (let at = position; at < end;) {
      const page = Math.floor(at / PAGE_BYTES);
      const upTo = Math.min(end, (page + 1) * PAGE_BYTES);
      const bytes = this.#current.get(page);
      if (bytes !== undefined) {
        const start = page * PAGE_BYTES;
        result.set(bytes.subarray(at - start, upTo - start), at - position);
      }
      at = upTo;
    }
    return result;
  }

  write(position: number, bytes: Uint8Array): void {
    const end = position + bytes.length;
    if (bytes.length > 0 && end > this.#bytes) this.#bytes = end;
    for (let at = position; at < end;) {
      const page = Math.floor(at / PAGE_BYTES);
      const start = page * PAGE_BYTES;
      const upTo = Math.min(end, start + PAGE_BYTES);
      const part = bytes.subarray(at - position, upTo - position);
      this.#set(
        page,
        part.length === PAGE_BYTES ? part.slice() : this.#changed(page, part, at - start),
      );
      at = upTo;
    }
  }

  /** Returns a copy of the page with `part` written at `offset`. */
  #changed(page: number, part: Uint8Array, offset: number): Uint8Array {
    const changed = new Uint8Array(PAGE_BYTES);
    const before = this.#current.get(page);
    if (before !== undefined) changed.set(before);
    changed.set(part, offset);
    return changed;
  }

  /** Fills the range from `from` up to `to` with zeroes. */
  zero(from: number, to: number): void {
    const first = Math.ceil(from / PAGE_BYTES);
    const end = Math.floor(to / PAGE_BYTES);
    for (const page of [...this.#current.keys()]) {
      if (page >= first && page < end) this.#set(page, undefined);
    }
    this.#zeroPart(from, Math.min(to, first * PAGE_BYTES));
    if (end >= first) this.#zeroPart(end * PAGE_BYTES, to);
    this.#bytes = Math.max(this.#bytes, to);
  }

  /** Zeroes a range within one page. An absent page is already zero. */
  #zeroPart(from: number, to: number): void {
    if (to <= from || !this.#current.has(Math.floor(from / PAGE_BYTES))) return;
    this.write(from, new Uint8Array(to - from));
  }

  /** Grows the file to at least `bytes`. The new part reads as zeroes. */
  extend(bytes: number): void {
    this.#bytes = Math.max(this.#bytes, bytes);
  }

  truncate(bytes: number): void {
    if (bytes >= this.#bytes) return;
    const keep = Math.ceil(bytes / PAGE_BYTES);
    for (const page of [...this.#current.keys()]) if (page >= keep) this.#set(page, undefined);
    const last = this.#current.get(keep - 1);
    if (last !== undefined && bytes % PAGE_BYTES > 0) {
      const changed = new Uint8Array(PAGE_BYTES);
      changed.set(last.subarray(0, bytes % PAGE_BYTES));
      this.#set(keep - 1, changed);
    }
    this.#bytes = bytes;
  }

  /** Returns all unsynced pages. */
  dirtyPages(): DirtyPages {
    const pages = new Map<number, Uint8Array | undefined>();
    for (const page of this.#dirty) pages.set(page, this.#current.get(page));
    return { pages, bytes: this.#bytes };
  }

  /** Returns the unsynced pages in a range, which is all that a synchronous write of that range makes durable. */
  dirtyPagesOf(position: number, length: number): DirtyPages {
    const pages = new Map<number, Uint8Array | undefined>();
    const last = Math.floor((position + length - 1) / PAGE_BYTES);
    for (let page = Math.floor(position / PAGE_BYTES); page <= last; page++) {
      if (this.#dirty.has(page)) pages.set(page, this.#current.get(page));
    }
    return { pages, bytes: this.#bytes };
  }

  /** Completes a successful fsync. Pages that changed after it was requested stay dirty. */
  makeDurable(synced: DirtyPages): void {
    for (const [page, bytes] of synced.pages) {
      if (bytes === undefined) this.#durable.delete(page);
      else this.#durable.set(page, bytes);
      if (this.#current.get(page) === bytes) this.#dirty.delete(page);
    }
    this.#durableBytes = synced.bytes;
  }

  /** Completes a failed fsync. Its pages are marked clean and stay readable, but never reach the medium. */
  abandon(synced: DirtyPages): void {
    for (const page of synced.pages.keys()) {
      this.#dirty.delete(page);
      this.#abandoned.add(page);
    }
  }

  /** Performs a torn write, in which a random subset of the sectors is written. */
  writePart(position: number, bytes: Uint8Array, random: Prng): void {
    const survival = drawSurvival(random);
    const cut = random.between(0, bytes.length);
    for (let at = 0; at < bytes.length;) {
      const boundary = Math.floor((position + at) / SECTOR_BYTES + 1) * SECTOR_BYTES;
      const upTo = Math.min(bytes.length, boundary - position);
      if (survives(survival, at < cut, random)) this.write(position + at, bytes.subarray(at, upTo));
      at = upTo;
    }
  }

  /** Simulates a power loss. A random subset of the unsynced sectors survives. */
  losePower(random: Prng): void {
    const survival = drawSurvival(random);
    const unsynced = [...new Set([...this.#dirty, ...this.#abandoned])].sort((a, b) => a - b);
    const cut = random.between(0, unsynced.length);
    for (const [ordinal, page] of unsynced.entries()) {
      const before = this.#durable.get(page) ?? ZEROES;
      const after = this.#current.get(page) ?? ZEROES;
      const mixed = new Uint8Array(before);
      for (let at = 0; at < PAGE_BYTES; at += SECTOR_BYTES) {
        const abandoned = this.#abandoned.has(page) && !this.#dirty.has(page);
        if (abandoned || !survives(survival, ordinal < cut, random)) continue;
        mixed.set(after.subarray(at, at + SECTOR_BYTES), at);
      }
      this.#durable.set(page, mixed);
    }
    if (this.#bytes !== this.#durableBytes) {
      const keep = survival === "all" || (survival !== "none" && random.chance(1, 2));
      if (keep) this.#durableBytes = this.#bytes;
    }
    this.#current = new Map(this.#durable);
    this.#bytes = this.#durableBytes;
    this.#dirty.clear();
    this.#abandoned.clear();
    this.#dropBeyondEnd();
  }

  /**
   * Writes directly to the medium. The bytes are immediately visible and durable, regardless of other unsynced data.
   */
  overwrite(position: number, bytes: Uint8Array): void {
    const end = Math.min(position + bytes.length, this.#bytes);
    for (let at = position; at < end;) {
      const page = Math.floor(at / PAGE_BYTES);
      const start = page * PAGE_BYTES;
      const upTo = Math.min(end, start + PAGE_BYTES);
      const part = bytes.subarray(at - position, upTo - position);
      for (const pages of [this.#current, this.#durable]) {
        const changed = new Uint8Array(pages.get(page) ?? ZEROES);
        changed.set(part, at - start);
        pages.set(page, changed);
      }
      at = upTo;
    }
  }

  /** Replaces the contents on the medium, as bit rot would. The change is immediately visible and durable. */
  corrupt(change: (bytes: Uint8Array) => Uint8Array): void {
    const changed = change(this.read(0, this.#bytes));
    this.#current.clear();
    this.#bytes = 0;
    this.write(0, changed);
    this.#durable = new Map(this.#current);
    this.#durableBytes = this.#bytes;
    this.#dirty.clear();
  }

  #set(page: number, bytes: Uint8Array | undefined): void {
    if (bytes === undefined) this.#current.delete(page);
    else this.#current.set(page, bytes);
    this.#dirty.add(page);
    this.#abandoned.delete(page);
  }

  /** Discards the data beyond the end of the file, including the rest of its last page. */
  #dropBeyondEnd(): void {
    const keep = Math.ceil(this.#bytes / PAGE_BYTES);
    for (const page of [...this.#current.keys()]) if (page >= keep) this.#current.delete(page);
    const last = this.#current.get(keep - 1);
    if (last !== undefined && this.#bytes % PAGE_BYTES > 0) {
      const cut = new Uint8Array(PAGE_BYTES);
      cut.set(last.subarray(0, this.#bytes % PAGE_BYTES));
      this.#current.set(keep - 1, cut);
    }
    this.#durable = new Map(this.#current);
    assert(this.#dirty.size === 0, "a file must have no dirty pages after a crash");
  }
}

const ZEROES = new Uint8Array(PAGE_BYTES);

function drawSurvival(random: Prng): Survival {
  return random.pick(["none", "all", "prefix", "any"]);
}

function survives(survival: Survival, beforeCut: boolean, random: Prng): boolean {
  switch (survival) {
    case "none":
      return false;
    case "all":
      return true;
    case "prefix":
      return beforeCut;
    case "any":
      return random.chance(1, 2);
  }
}
