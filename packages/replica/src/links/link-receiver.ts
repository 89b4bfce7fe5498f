/**
 * Reassembles one peer's fragments, and keeps its staged commands until a frame refers to them. A frame that lacks a
 * fragment or a staged command is never delivered, so its sender recovers as it does from any lost frame.
 *
 * The state outlives a connection, because the peer may already use its next connection when this node learns that the
 * previous one has closed. Ids are never reused, and whatever is left over expires.
 */
import type { BufferPool } from "@kqueuey/base";
import type { LinkMessage } from "../wire/link-message.ts";
import { lengthOf } from "./chunks.ts";

const MIB = 1_048_576;
/** No frame is larger than this. */
const FRAME_BYTES_MAX = 16 * MIB;
/** The limit on incomplete frames and staged commands together. Beyond it, the oldest are dropped. */
const BYTES_MAX = 64 * MIB;
/** Incomplete frames and staged commands are dropped when they have had no fragment for this long. */
export const UNUSED_MS_MAX = 120_000;
/** A frame counts as arriving for this long after each of its fragments. */
const ARRIVING_MS = 2_000;

interface Assembly {
  readonly bytes: Uint8Array;
  readonly isStaged: boolean;
  readonly offsets: Set<number>;
  missingBytes: number;
  updatedMs: number;
}

/** The receiving end of the link from one peer. */
export class LinkReceiver {
  readonly #buffers: BufferPool | undefined;
  readonly #assemblies = new Map<number, Assembly>();
  #bytes = 0;

  constructor(buffers: BufferPool | undefined) {
    this.#buffers = buffers;
  }

  /** Copies a fragment. Returns the frame that it completes, if any. */
  add(fragment: Extract<LinkMessage, { kind: "fragment" }>, nowMs: number): Uint8Array | undefined {
    const { id, length, offset, bytes, destination } = fragment;
    if (length > FRAME_BYTES_MAX || bytes.length === 0 || offset + bytes.length > length)
      return undefined;
    const assembly = this.#assemblies.get(id) ?? this.#begin(id, length, destination === "staged");
    if (assembly.bytes.length !== length || assembly.offsets.has(offset)) return undefined;
    assembly.bytes.set(bytes, offset);
    assembly.offsets.add(offset);
    assembly.missingBytes -= bytes.length;
    assembly.updatedMs = nowMs;
    return assembly.missingBytes > 0 || assembly.isStaged ? undefined : this.take(id);
  }

  /** Restores a frame by inserting the staged commands to which it refers. Returns undefined if one is missing. */
  splice({ splices, bytes }: Extract<LinkMessage, { kind: "spliced" }>): Uint8Array | undefined {
    const commands = splices.map(({ id }) => this.take(id));
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const [at, { offset }] of splices.entries()) {
      const command = commands[at];
      if (command === undefined || offset < from || offset > bytes.length) return undefined;
      parts.push(bytes.subarray(from, offset), command);
      from = offset;
    }
    parts.push(bytes.subarray(from));
    const frame = this.#allocate(lengthOf(parts));
    let filled = 0;
    for (const part of parts) {
      frame.set(part, filled);
      filled += part.length;
    }
    for (const command of commands) if (command !== undefined) this.#buffers?.release(command);
    return frame;
  }

  /** Removes a frame or a staged command, and returns it if it is complete. */
  take(id: number): Uint8Array | undefined {
    const assembly = this.#assemblies.get(id);
    if (assembly === undefined) return undefined;
    this.#assemblies.delete(id);
    this.#bytes -= assembly.bytes.length;
    return assembly.missingBytes === 0 ? assembly.bytes : undefined;
  }

  /** Returns true if fragments of a frame are arriving whose first byte satisfies `isWanted`. */
  isReceiving(isWanted: (start: Uint8Array) => boolean, nowMs: number): boolean {
    for (const { bytes, isStaged, offsets, updatedMs } of this.#assemblies.values()) {
      if (!isStaged && offsets.has(0) && nowMs - updatedMs < ARRIVING_MS && isWanted(bytes))
        return true;
    }
    return false;
  }

  /** Drops what the peer has left unused. */
  expire(nowMs: number): void {
    for (const [id, { updatedMs }] of this.#assemblies) {
      if (nowMs - updatedMs <= UNUSED_MS_MAX) return;
      this.take(id);
    }
  }

  #begin(id: number, length: number, isStaged: boolean): Assembly {
    for (const oldest of this.#assemblies.keys()) {
      if (this.#bytes + length <= BYTES_MAX) break;
      this.take(oldest);
    }
    const bytes = this.#allocate(length);
    const assembly = {
      bytes,
      isStaged,
      offsets: new Set<number>(),
      missingBytes: length,
      updatedMs: 0,
    };
    this.#assemblies.set(id, assembly);
    this.#bytes += length;
    return assembly;
  }

  #allocate(length: number): Uint8Array {
    return this.#buffers?.allocate(length) ?? new Uint8Array(length);
  }
}
