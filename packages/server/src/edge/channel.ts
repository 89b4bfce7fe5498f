/**
 * The pipe between a node and one of its edges. Messages are collected into batches, and each batch is one write:
 *
 *     batch: u32 length · messages          message: u32 length · u8 kind · payload
 *
 * Messages arrive in the order in which they were written. Both ends run the same build, so the format has no version.
 */

import { ByteReader, ByteWriter } from "@kqueuey/base";
import { FrameReader } from "../transport/frame-reader.ts";

/** The kinds of message. rpc.ts encodes `control`, and call-frames.ts encodes the others. */
export const MESSAGE = {
  control: 1,
  call: 2,
  cancel: 3,
  released: 4,
  reply: 5,
  clocks: 6,
} as const;

/** The part of a socket that a channel uses. */
export interface Pipe {
  readonly writableLength: number;
  readonly destroyed: boolean;
  write(bytes: Uint8Array): unknown;
  destroy(): unknown;
  on(event: "data" | "error" | "end", listener: (chunk: Uint8Array) => void): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** Dependencies of `Channel`. */
export interface ChannelDeps {
  /** Runs `flush` when the current event-loop iteration has produced its messages. */
  schedule(flush: () => void): void;
  /** Handles a message. The reader's bytes are never reused, so the handler may keep them. */
  onMessage(kind: number, payload: ByteReader): void;
  /** Called once, when the pipe has closed for any reason. */
  onClose(): void;
}

/** A batch of this size is written at once, without waiting for the end of the iteration. */
const BATCH_BYTES = 1_048_576;
/** The pipe is closed if a batch, or the data that the other end has not read, exceeds this size. */
const BACKLOG_BYTES_MAX = 512 * 1_048_576;
/** The capacity of a new batch buffer, and the largest one that is kept for the next batch. */
const BUFFER_BYTES = { initial: 16_384, keptMax: 4 * 1_048_576 };
const LENGTH_BYTES = 4;

/** One end of the pipe. */
export class Channel {
  readonly #pipe: Pipe;
  readonly #deps: ChannelDeps;
  #writer = new ByteWriter(BUFFER_BYTES.initial);
  /** The position of the length of the message that is being written. */
  #messageAt = 0;
  #batches = 0;
  #isScheduled = false;

  constructor(pipe: Pipe, deps: ChannelDeps) {
    this.#pipe = pipe;
    this.#deps = deps;
    const frames = new FrameReader(BACKLOG_BYTES_MAX);
    pipe.on("data", (chunk: Uint8Array) => {
      if (!frames.push(chunk, this.#onBatch)) pipe.destroy();
    });
    pipe.on("error", () => pipe.destroy());
    pipe.on("end", () => pipe.destroy());
    pipe.once("close", () => deps.onClose());
  }

  /** The number of batches written so far, which identifies the current one. */
  get batches(): number {
    return this.#batches;
  }

  /** Starts a message and returns the writer for its payload. The caller must call `end` before it yields. */
  begin(kind: (typeof MESSAGE)[keyof typeof MESSAGE]): ByteWriter {
    const writer = this.#writer;
    if (writer.length === 0) writer.u32(0);
    this.#messageAt = writer.length;
    writer.u32(0);
    writer.u8(kind);
    return writer;
  }

  /** Completes the message that `begin` started. */
  end(): void {
    const writer = this.#writer;
    writer.setU32(this.#messageAt, writer.length - this.#messageAt - LENGTH_BYTES);
    if (writer.length >= BATCH_BYTES) this.#flush();
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      this.#deps.schedule(this.#flushScheduled);
    }
  }

  /** Closes the pipe and drops the messages that have not been written. */
  close(): void {
    this.#pipe.destroy();
  }

  readonly #flushScheduled = (): void => {
    this.#isScheduled = false;
    this.#flush();
  };

  #flush(): void {
    const writer = this.#writer;
    const pipe = this.#pipe;
    if (writer.length === 0) return;
    this.#batches += 1;
    writer.setU32(0, writer.length - LENGTH_BYTES);
    if (pipe.writableLength + writer.length > BACKLOG_BYTES_MAX) pipe.destroy();
    if (!pipe.destroyed) pipe.write(writer.view());
    // The pipe keeps referring to the buffer until the operating system has taken all of it.
    if (pipe.writableLength === 0 && writer.capacity <= BUFFER_BYTES.keptMax) writer.truncate(0);
    else this.#writer = new ByteWriter(BUFFER_BYTES.initial);
  }

  readonly #onBatch = (bytes: Uint8Array): void => {
    const batch = new ByteReader(bytes);
    while (batch.remaining > 0 && !this.#pipe.destroyed) {
      const message = new ByteReader(batch.raw(batch.u32()));
      const kind = message.u8();
      if (message.ok) this.#deps.onMessage(kind, message);
      else this.#pipe.destroy();
    }
  };
}
