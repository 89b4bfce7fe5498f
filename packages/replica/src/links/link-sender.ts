/**
 * Schedules the large frames to one peer. Each frame belongs to a *flow*, whose frames keep their order. The flows take
 * turns in sending one fragment while the congestion window is open. A small frame needs no room in the window.
 */
import type { BufferPool } from "@kqueuey/base";
import type { Channel } from "../api/ports.ts";
import { type Destination, encodeLinkFrame, PAYLOAD_FOLLOWS } from "../wire/link-message.ts";
import { type Chunks, equalChunks, lengthOf, sliceChunks } from "./chunks.ts";
import { CongestionWindow } from "./congestion-window.ts";

/** The newest probe is repeated after this long, because it or its echo may have been lost. */
const PROBE_AGAIN_MS = 500;
/** A bulk frame counts as in transit for this long after its arrival, while a repeated request may still be served. */
const REPEAT_GRACE_MS = 250;
/** On a fast link, a probe follows this many bytes instead of every frame. */
const FAST_PROBE_BYTES = 512 * 1_024;

/** The collaborators of {@link LinkSender}. */
export interface LinkSenderDeps {
  readonly fragmentBytesMin: number;
  readonly buffers: BufferPool | undefined;
  send(channel: Channel, frame: Chunks): boolean;
  nextId(): number;
  nowMs(): number;
}

/** A frame or a staged command on its way to the peer. */
export interface Transmission {
  readonly id: number;
  readonly destination: Destination;
  readonly chunks: Chunks;
  readonly length: number;
  /** The transmissions that must be sent completely before this one. */
  readonly after: readonly Transmission[];
  sentBytes: number;
  /** The window's total of sent bytes after the last fragment. It is infinite until then. */
  position: number;
}

/** The sending end of one connection. */
export class LinkSender {
  readonly window: CongestionWindow;
  readonly #deps: LinkSenderDeps;
  /** The flows that have frames, in the order of their next turns. */
  readonly #flows = new Map<string, Transmission[]>();
  /** The bulk frames in transit, each with the last time at which it had not arrived. */
  readonly #bulk = new Map<Transmission, number>();
  #queuedBytes = 0;
  #unprobedBytes = 0;
  #probedMs = 0;

  constructor(deps: LinkSenderDeps) {
    this.#deps = deps;
    this.window = new CongestionWindow(deps.fragmentBytesMin);
  }

  /** The size of the frames that have not been sent completely. Staged commands have their own limit. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** True if anything waits for room in the window. */
  get hasBacklog(): boolean {
    return this.#flows.size > 0;
  }

  hasArrived({ position }: Transmission): boolean {
    return position <= this.window.confirmedBytes;
  }

  /** Returns true if an equal bulk frame is in transit. */
  isInTransit(frame: Chunks): boolean {
    for (const { chunks } of this.#bulk.keys()) if (equalChunks(chunks, frame)) return true;
    return false;
  }

  /** Adds bytes to the end of a flow, and sends as much as the window allows. */
  enqueue(
    flow: string,
    destination: Destination,
    chunks: Chunks,
    after: readonly Transmission[] = [],
  ): Transmission {
    const { buffers, nextId, nowMs } = this.#deps;
    const length = lengthOf(chunks);
    const position = Number.POSITIVE_INFINITY;
    const added = { id: nextId(), destination, chunks, length, after, sentBytes: 0, position };
    for (const chunk of chunks) buffers?.retain(chunk);
    if (destination !== "staged") this.#queuedBytes += length;
    if (destination === "bulk") this.#bulk.set(added, nowMs());
    const queue = this.#flows.get(flow);
    if (queue === undefined) this.#flows.set(flow, [added]);
    else queue.push(added);
    this.#sendQueued();
    return added;
  }

  /** Counts a frame that a fast link has taken directly, so that the window notices if the link becomes slow. */
  recordDirect(channel: Channel, bytes: number): void {
    this.#unprobedBytes += bytes;
    if (this.#unprobedBytes >= FAST_PROBE_BYTES) this.#probe(channel, 0);
  }

  /** Sends what the window allows, and repeats an overdue probe. */
  run(nowMs: number): void {
    if (this.hasBacklog) this.#sendQueued();
    const id = this.window.awaitedProbe;
    if (id !== undefined && nowMs - this.#probedMs >= PROBE_AGAIN_MS) this.#sendProbe("main", id);
    for (const [frame, inTransitMs] of this.#bulk) {
      if (!this.hasArrived(frame)) this.#bulk.set(frame, nowMs);
      else if (nowMs - inTransitMs > REPEAT_GRACE_MS) this.#bulk.delete(frame);
    }
  }

  #sendQueued(): void {
    while (this.#takeTurn());
  }

  /** Serves the first flow that can send, and moves it to the end. Returns false if there is none. */
  #takeTurn(): boolean {
    for (const [flow, queue] of this.#flows) {
      const [first] = queue;
      if (first === undefined || !first.after.every(isSent)) continue;
      if (!this.#isSmall(first) && !this.window.isOpen) continue;
      this.#sendPiece(first);
      if (isSent(first)) {
        queue.shift();
        first.position = this.window.sentBytes;
        if (first.destination !== "staged") this.#queuedBytes -= first.length;
        for (const chunk of first.chunks) this.#deps.buffers?.release(chunk);
      }
      this.#flows.delete(flow);
      if (queue.length > 0) this.#flows.set(flow, queue);
      return true;
    }
    return false;
  }

  #isSmall({ length }: Transmission): boolean {
    return length <= this.#deps.fragmentBytesMin;
  }

  /** A send fails only if the connection has closed, and the engine then discards this sender. */
  #sendPiece(transmission: Transmission): void {
    const { id, destination, chunks, length, sentBytes: offset } = transmission;
    const bytes = Math.min(length - offset, this.window.fragmentBytes);
    // A probe on an idle link measures the delay without the time that a fragment takes.
    if (bytes < length && this.window.awaitedProbe === undefined) this.#probe("main", 0);
    transmission.sentBytes += bytes;
    if (bytes === length && destination === "main") this.#deps.send("main", chunks);
    else {
      const head = encodeLinkFrame({
        kind: "fragment",
        id,
        destination,
        length,
        offset,
        bytes: PAYLOAD_FOLLOWS,
      });
      this.#deps.send("main", [head, ...sliceChunks(chunks, offset, offset + bytes)]);
    }
    if (!this.#isSmall(transmission)) this.#probe("main", bytes);
  }

  #probe(channel: Channel, bytes: number): void {
    const id = this.#deps.nextId();
    this.window.sent(this.#unprobedBytes + bytes, id, this.#deps.nowMs());
    this.#unprobedBytes = 0;
    this.#sendProbe(channel, id);
  }

  #sendProbe(channel: Channel, id: number): void {
    this.#probedMs = this.#deps.nowMs();
    this.#deps.send(channel, [encodeLinkFrame({ kind: "probe", id })]);
  }
}

function isSent({ sentBytes, length }: Transmission): boolean {
  return sentBytes === length;
}
