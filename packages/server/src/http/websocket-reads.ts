/**
 * Reads large WebSocket requests directly into their final buffers. Such a buffer is allocated when the frame's header
 * arrives, so all connections share a limit on them. Beyond it, a frame takes memory only as its bytes arrive.
 */
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { PayloadAssembler } from "@kqueuey/contract";
import { readDirectly } from "../transport/direct-reads.ts";

/** The maximum total size of the payloads that have been allocated but have not completely arrived. */
export const RESERVED_BYTES_MAX = 33_554_432;
/** An incomplete message is charged to its budget after each read, so a larger read would bypass the budget. */
const READ_BYTES_MAX = 65_536;

/** Manages the reads of all WebSockets of one endpoint. */
export class WebSocketReads {
  #reservedBytes = 0;

  /** The bytes that count towards `RESERVED_BYTES_MAX`. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /**
   * Takes over a socket that has just been upgraded. `onRead` is called for each read, after the WebSocket library has
   * emitted the frames that the read completes. A TLS socket keeps reading as a stream.
   */
  attach(socket: Duplex, onRead: (bytes: number) => void): void {
    const assembler = new PayloadAssembler({
      // A slice of Node's shared pool would keep more memory alive than its connection is charged for.
      allocate: (bytes) => Buffer.allocUnsafeSlow(bytes),
      mayReserve: (bytes) => this.#reservedBytes + bytes <= RESERVED_BYTES_MAX,
      emit: (chunk) => socket.emit("data", chunk),
    });
    assembler.beginFrames();
    const target = {
      nextBuffer: () => assembler.nextBuffer().subarray(0, READ_BYTES_MAX),
      onRead: (count: number) => {
        this.#reservedBytes -= assembler.reservedBytes;
        assembler.onRead(count);
        this.#reservedBytes += assembler.reservedBytes;
        onRead(count);
      },
    };
    if (socket instanceof Socket && !("encrypted" in socket) && readDirectly(socket, target)) {
      socket.once("close", () => {
        this.#reservedBytes -= assembler.reservedBytes;
      });
    } else socket.on("data", (chunk: Uint8Array) => onRead(chunk.length));
  }
}
