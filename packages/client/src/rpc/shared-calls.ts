/**
 * A table in shared memory of the calls that the renewal thread takes over if the main thread blocks: the open polls of
 * workers, and the completions whose results a caller may be waiting for.
 *
 * Only the main thread adds and ends calls, and the renewal thread reads nothing unless the main thread is blocked. A
 * request is stored in a chain of blocks. The state of its first block is the call's serial number while the call is
 * open, the negated number once the thread has taken it over, and 0 afterwards.
 */

/** A `Receive` request is stored as JSON, and a `Complete` request as protobuf. */
export type SharedMethod = (typeof METHODS)[number];

/** A call as the renewal thread sees it. */
export interface TakenCall {
  readonly method: SharedMethod;
  readonly request: Uint8Array;
  /** Whether the main thread has not ended the call yet. */
  isOpen(): boolean;
}

/** Removes a call from the table, and returns whether the thread has taken it over. It may be called repeatedly. */
export type EndSharedCall = () => boolean;

const METHODS = ["Receive", "Complete"] as const;
const BLOCKS = 8_192;
const BLOCK_BYTES = 256;
/** The 32-bit fields of a block's header. Only `NEXT` is used in the later blocks of a chain. */
const [STATE, METHOD, LENGTH, NEXT, FIELDS] = [0, 1, 2, 3, 4];
const HEADERS_BYTES = BLOCKS * FIELDS * 4;
const TABLE_BYTES = HEADERS_BYTES + BLOCKS * BLOCK_BYTES;
const SERIAL_MAX = 2 ** 31 - 1;

/** Either thread's view of the table. */
export class SharedCalls {
  readonly memory: SharedArrayBuffer;
  readonly #headers: Int32Array;
  readonly #bytes: Uint8Array;
  /** The free blocks below `#touched`. They are reused first, so that most of the memory never becomes resident. */
  readonly #free: number[] = [];
  #touched = 0;
  #serial = 0;

  /**
   * The buffer never grows. It is declared growable because V8 then maps fresh pages, which become resident only when
   * they are used. Any other buffer comes from `calloc`, which touches reused memory to fill it with zeros.
   */
  constructor(
    memory: SharedArrayBuffer = new SharedArrayBuffer(TABLE_BYTES, { maxByteLength: TABLE_BYTES }),
  ) {
    this.memory = memory;
    this.#headers = new Int32Array(memory, 0, BLOCKS * FIELDS);
    this.#bytes = new Uint8Array(memory, HEADERS_BYTES, BLOCKS * BLOCK_BYTES);
  }

  /** Copies a request into the table. Returns undefined if it does not fit. */
  add(method: SharedMethod, request: Uint8Array): EndSharedCall | undefined {
    const count = Math.max(1, Math.ceil(request.length / BLOCK_BYTES));
    if (count > this.#free.length + BLOCKS - this.#touched) return undefined;
    let first = -1;
    for (let at = (count - 1) * BLOCK_BYTES; at >= 0; at -= BLOCK_BYTES) {
      const block = this.#free.pop() ?? this.#touched++;
      const part = count === 1 ? request : request.subarray(at, at + BLOCK_BYTES);
      this.#bytes.set(part, block * BLOCK_BYTES);
      this.#headers[block * FIELDS + NEXT] = first;
      first = block;
    }
    this.#headers[first * FIELDS + METHOD] = METHODS.indexOf(method);
    this.#headers[first * FIELDS + LENGTH] = request.length;
    this.#serial = (this.#serial % SERIAL_MAX) + 1;
    Atomics.store(this.#headers, first * FIELDS + STATE, this.#serial);
    let isTaken: boolean | undefined;
    return () => {
      isTaken ??= this.#end(first);
      return isTaken;
    };
  }

  /** Takes over every open call. Only the renewal thread calls this. */
  takeAll(): TakenCall[] {
    const calls: TakenCall[] = [];
    for (let block = 0; block < BLOCKS; block++) {
      const state = block * FIELDS + STATE;
      const serial = this.#field(block, STATE);
      if (serial <= 0 || Atomics.compareExchange(this.#headers, state, serial, -serial) !== serial)
        continue;
      const isOpen = (): boolean => Atomics.load(this.#headers, state) === -serial;
      const method = METHODS[this.#field(block, METHOD)];
      const request = this.#read(block);
      // The main thread may have resumed, and reused the blocks while they were being read.
      if (method !== undefined && isOpen()) calls.push({ method, request, isOpen });
    }
    return calls;
  }

  #end(first: number): boolean {
    for (let block = first; block >= 0; block = this.#field(block, NEXT)) this.#free.push(block);
    return Atomics.exchange(this.#headers, first * FIELDS + STATE, 0) < 0;
  }

  #read(first: number): Uint8Array {
    const request = new Uint8Array(this.#field(first, LENGTH));
    for (let at = 0, block = first; at < request.length && block >= 0; at += BLOCK_BYTES) {
      const start = block * BLOCK_BYTES;
      const length = Math.min(BLOCK_BYTES, request.length - at);
      request.set(this.#bytes.subarray(start, start + length), at);
      block = this.#field(block, NEXT);
    }
    return request;
  }

  #field(block: number, field: number): number {
    return this.#headers[block * FIELDS + field] ?? 0;
  }
}
