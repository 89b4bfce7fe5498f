/**
 * Splits the input of `sendBatch` into chunks and sends them, with a limited number in flight. An async source is read
 * no faster than its chunks complete. If the source yields nothing for `lingerMs`, the partial chunk is sent.
 */

import { KQueueyError } from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import type { BatcherConfig } from "../async/batcher.ts";
import { noop } from "../async/noop.ts";
import { cancelled } from "../rpc/call.ts";
import type { InvalidMessage } from "../validation/data-schema.ts";
import type { OutgoingMessage } from "./outgoing-message.ts";

/** The callbacks that encode and send the messages of a `ChunkedSender`. */
export interface ChunkedSenderDeps {
  /** Converts one element of the input. Throws if the message is invalid. */
  read(input: NewMessage | InvalidMessage): OutgoingMessage;
  /** Sends one chunk. `first` is the index of its first message in the input. */
  send(messages: readonly OutgoingMessage[], first: number): Promise<void>;
  /** Records an invalid message. Without this callback, an invalid message ends the run. */
  readonly onInvalid?: (index: number, error: KQueueyError) => void;
}

/** Sends one collection of messages in a single pass. */
export class ChunkedSender {
  readonly #timers: Timers;
  readonly #config: BatcherConfig;
  readonly #deps: ChunkedSenderDeps;
  #chunk: OutgoingMessage[] = [];
  #chunkBytes = 0;
  #count = 0;
  #inFlight = 0;
  #error: unknown;
  #wake: (() => void) | undefined;

  constructor(timers: Timers, config: BatcherConfig, deps: ChunkedSenderDeps) {
    this.#timers = timers;
    this.#config = config;
    this.#deps = deps;
  }

  /** The number of messages read so far. */
  get count(): number {
    return this.#count;
  }

  /**
   * Sends all of `source` and returns the number of messages in it. On failure it waits for the chunks in flight and
   * then throws the first error, which may come from `send`, the signal, the source or an invalid message.
   */
  async run(
    source: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
    signal: AbortSignal | undefined,
  ): Promise<number> {
    if (signal?.aborted === true) throw cancelled(signal);
    try {
      if (Symbol.asyncIterator in source) await this.#readAsync(source, signal);
      else await this.#readSync(source);
      this.#flush();
    } catch (error) {
      this.#error ??= error;
    }
    while (this.#inFlight > 0) await this.#nextDone();
    if (this.#error !== undefined) throw this.#error;
    return this.#count;
  }

  async #readSync(source: Iterable<NewMessage>): Promise<void> {
    for (const input of source) {
      this.#add(input);
      while (this.#inFlight >= this.#config.maxInFlight) await this.#nextDone();
      if (this.#error !== undefined) return;
    }
  }

  async #readAsync(
    source: AsyncIterable<NewMessage | InvalidMessage>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const iterator = source[Symbol.asyncIterator]();
    let ended = false;
    try {
      for (;;) {
        const next = await this.#nextOf(iterator, signal);
        if (next.done === true) {
          ended = true;
          return;
        }
        this.#add(next.value);
        while (this.#inFlight >= this.#config.maxInFlight) await this.#nextDone();
        if (this.#error !== undefined) return;
      }
    } finally {
      // A blocked source would also block `return`, so do not await it after a cancellation.
      if (!ended && signal?.aborted === true) iterator.return?.().catch(noop);
      else if (!ended) await iterator.return?.();
    }
  }

  /** Awaits the source's next message, and flushes the partial chunk if that takes longer than the linger time. */
  async #nextOf(
    iterator: AsyncIterator<NewMessage | InvalidMessage>,
    signal: AbortSignal | undefined,
  ): Promise<IteratorResult<NewMessage | InvalidMessage>> {
    const cancelLinger =
      this.#chunk.length === 0
        ? noop
        : this.#timers.schedule(this.#config.lingerMs, () => this.#flush());
    try {
      return await untilAborted(iterator.next(), signal);
    } finally {
      cancelLinger();
    }
  }

  #add(input: NewMessage | InvalidMessage): void {
    let message: OutgoingMessage;
    try {
      message = this.#deps.read(input);
    } catch (error) {
      const invalid = KQueueyError.from(error);
      const { onInvalid } = this.#deps;
      if (onInvalid !== undefined) {
        // The messages of a chunk must have consecutive indexes.
        this.#flush();
        onInvalid(this.#count, invalid);
        this.#count += 1;
        return;
      }
      const { code, message: text } = invalid;
      throw new KQueueyError(code, `message ${this.#count}: ${text}`, {
        details: { firstFailed: this.#count },
      });
    }
    const { maxEntries, maxBytes } = this.#config;
    if (this.#chunkBytes + message.bytes > maxBytes) this.#flush();
    this.#chunk.push(message);
    this.#chunkBytes += message.bytes;
    this.#count += 1;
    if (this.#chunk.length >= maxEntries || this.#chunkBytes >= maxBytes) this.#flush();
  }

  #flush(): void {
    if (this.#chunk.length === 0) return;
    const messages = this.#chunk;
    const first = this.#count - messages.length;
    this.#chunk = [];
    this.#chunkBytes = 0;
    this.#inFlight += 1;
    this.#deps.send(messages, first).then(
      () => this.#done(),
      (error: unknown) => {
        this.#error ??= error;
        this.#done();
      },
    );
  }

  #done(): void {
    this.#inFlight -= 1;
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }

  #nextDone(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

/** Returns the result of `promise`, or rejects with CANCELLED as soon as the signal is aborted. */
function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(cancelled(signal));
    const end = whenAborted(signal, onAbort);
    if (signal.aborted) onAbort();
    promise.then(resolve, reject).finally(end);
  });
}
