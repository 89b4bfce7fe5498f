/**
 * A pool of large buffers, called slabs, with reference counts. V8 counts every new buffer toward its heap limit, so
 * allocating one for each log entry causes frequent full garbage collections, as well as page faults.
 *
 * - A reference belongs to a slab, and any view of that slab identifies it. Views of other memory are ignored.
 * - A slab is reused only after its last reference has been released.
 * - The pool does not keep a slab alive while it is referenced. If a reference is never released, the garbage collector
 *   frees the slab like any other buffer. Rare paths and error paths therefore release nothing.
 */
import { assert } from "./assert.ts";

/** The limits of a pool, and its source of memory. */
export interface BufferPoolOptions {
  /** Smaller buffers are not pooled. */
  readonly slabBytesMin: number;
  /** The limit on the total size of the free slabs. Beyond it, the oldest are left to the garbage collector. */
  readonly freeBytesMax: number;
  /** Returns a plain `Uint8Array` that shares its `ArrayBuffer` with nothing else. It need not be zero-filled. */
  create(length: number): Uint8Array;
  /** Called when a slab becomes free. Tests overwrite the slab, so that any later use of it is noticed. */
  onFree?(slab: Uint8Array): void;
}

interface Slab {
  readonly bytes: Uint8Array;
  references: number;
}

/** A new slab has this much spare room, so that it also fits a slightly larger buffer later. */
const HEADROOM = 1 / 16;
/** A slab is used only for buffers that fill this much of it, because the caches count only the bytes in use. */
const FILL_MIN = 3 / 4;

/** Allocates buffers, and reuses the large ones. */
export class BufferPool {
  readonly #options: BufferPoolOptions;
  readonly #slabs = new WeakMap<ArrayBufferLike, Slab>();
  readonly #loans = new WeakMap<object, readonly Uint8Array[]>();
  /** The free slabs, oldest first. */
  readonly #free: Slab[] = [];
  #freeBytes = 0;

  constructor(options: BufferPoolOptions) {
    this.#options = options;
  }

  /** Returns a buffer with one reference. It has arbitrary contents, so the caller must fill all that it exposes. */
  allocate(length: number): Uint8Array {
    if (length < this.#options.slabBytesMin) return this.#options.create(length);
    const slab = this.#takeFree(length) ?? this.#createSlab(length);
    slab.references = 1;
    return slab.bytes.subarray(0, length);
  }

  /** Returns true if the view is part of a slab that may be reused. */
  owns(view: Uint8Array): boolean {
    return this.#slabs.has(view.buffer);
  }

  /** Adds a reference. Returns false if the view is not pooled, in which case it needs no release. */
  retain(view: Uint8Array): boolean {
    const slab = this.#slabs.get(view.buffer);
    if (slab === undefined) return false;
    assert(slab.references > 0, "a free slab must not be retained");
    slab.references += 1;
    return true;
  }

  /** Removes a reference. The caller must not use the view, or any view derived from it, afterwards. */
  release(view: Uint8Array): void {
    const slab = this.#slabs.get(view.buffer);
    if (slab === undefined) return;
    assert(slab.references > 0, "a free slab must not be released");
    slab.references -= 1;
    if (slab.references > 0) return;
    this.#options.onFree?.(slab.bytes);
    this.#free.push(slab);
    this.#freeBytes += slab.bytes.length;
    while (this.#freeBytes > this.#options.freeBytesMax) this.#removeFree(0);
  }

  /** Excludes the view's slab from reuse, so that the view stays valid indefinitely. */
  pin(view: Uint8Array): void {
    if (this.retain(view)) this.#slabs.delete(view.buffer);
  }

  /** Transfers the caller's references to `borrower`, an object that holds parts of these views. */
  lend(borrower: object, views: readonly Uint8Array[]): void {
    if (views.length > 0) this.#loans.set(borrower, views);
  }

  /** Releases the references of `borrower`, if it has any. Repeating the call has no effect. */
  endLoan(borrower: object): void {
    const views = this.#loans.get(borrower);
    if (views === undefined) return;
    this.#loans.delete(borrower);
    for (const view of views) this.release(view);
  }

  /** Takes the newest slab that fits, which is the most likely to be in the processor's cache. */
  #takeFree(length: number): Slab | undefined {
    const at = this.#free.findLastIndex(
      ({ bytes }) => length <= bytes.length && length >= bytes.length * FILL_MIN,
    );
    return at < 0 ? undefined : this.#removeFree(at);
  }

  #removeFree(at: number): Slab | undefined {
    const [slab] = this.#free.splice(at, 1);
    this.#freeBytes -= slab?.bytes.length ?? 0;
    return slab;
  }

  #createSlab(length: number): Slab {
    const bytes = this.#options.create(length + Math.floor(length * HEADROOM));
    const slab = { bytes, references: 0 };
    this.#slabs.set(bytes.buffer, slab);
    return slab;
  }
}
