/**
 * The layer between the engine and its `Net` port that shares a slow link fairly. Small frames pass straight through.
 * Large appends, requests, responses and bulk frames are fragmented and paced, so that a small frame waits behind only
 * a few fragments. Frames to a peer on a fast link are passed on unchanged.
 *
 * - The appends of one group keep their order, and so do the forwarded sends to one queue. Any other frame may
 *   overtake a large one.
 * - A bulk frame is not sent while an equal one is in transit. Snapshots, backups, repairs and the exchange of
 *   deduplication records can therefore repeat an overdue request without knowing the speed of the link.
 * - Queued frames are lost only when a connection closes, like the frames in a socket's buffer.
 */
import type { NodeId } from "@kqueuey/base";
import type { Channel, EnginePorts, Net, Urgency } from "../api/ports.ts";
import { isCallFrame } from "../wire/frame.ts";
import { appendRangeOf, orderKeyOfFrame } from "../wire/frame-traffic.ts";
import {
  decodeLinkFrame,
  encodeLinkFrame,
  isLinkFrame,
  type LinkMessage,
} from "../wire/link-message.ts";
import { type Chunks, lengthOf } from "./chunks.ts";
import { LinkReceiver } from "./link-receiver.ts";
import { LinkSender } from "./link-sender.ts";
import { StagedCommands, sizeClassOf } from "./staged-commands.ts";

const MIB = 1_048_576;
/** A frame is rejected while this many bytes are queued for its peer. */
const QUEUED_BYTES_MAX: Readonly<Record<Urgency, number>> = {
  deferrable: 32 * MIB,
  urgent: 96 * MIB,
};
/** Each process starts its ids at a random multiple of this, so that a peer never joins two processes' fragments. */
const IDS_PER_PROCESS = 2 ** 20;
/** The links count as busy for this long after a fragment has arrived or has been confirmed. */
const BUSY_MS = 2_000;
/** After the last fragment of a frame, the next frame of the same transfer is expected for this long. */
const NEXT_FRAME_MS = 50;
/** An engine that has transfers and is not stalled runs at least this often. */
const RUN_EVERY_MS = 10;
const STALL_MS_MAX = 60_000;

/** The collaborators of {@link PeerLinks}. */
export interface PeerLinksDeps {
  readonly ports: Pick<EnginePorts, "net" | "random" | "buffers" | "fragmentBytesMin">;
  /** Returns true once the peer has reported its features on the current connection. */
  isConnected(peer: NodeId): boolean;
  /** Passes a complete frame to the engine. */
  deliver(from: NodeId, channel: Channel, frame: Uint8Array): void;
  nowMs(): number;
  wallMs(): number;
}

/** The state of one connection to a peer. */
export interface OutgoingLink {
  readonly sender: LinkSender;
  readonly staged: StagedCommands;
}

/** Both ends of a node's links to its peers. */
export class PeerLinks implements Net {
  /** Frames and commands up to this size are small. */
  readonly smallBytesMax: number;
  readonly #deps: PeerLinksDeps;
  readonly #outgoing = new Map<NodeId, OutgoingLink>();
  readonly #receivers = new Map<NodeId, LinkReceiver>();
  /** The newest probe that each peer has sent since the last `run`. */
  readonly #probes = new Map<NodeId, number>();
  /** Until when a further fragment is expected from each peer. */
  readonly #expectedUntilMs = new Map<NodeId, number>();
  #lastId: number | undefined;
  #busyUntilMs = 0;
  #ranMs = 0;

  constructor(deps: PeerLinksDeps) {
    this.#deps = deps;
    this.smallBytesMax = deps.ports.fragmentBytesMin ?? Number.POSITIVE_INFINITY;
  }

  send(to: NodeId, channel: Channel, frame: Chunks, urgency?: Urgency): boolean {
    const { net } = this.#deps.ports;
    const length = lengthOf(frame);
    const isLarge = length > this.smallBytesMax;
    const link = isLarge ? this.linkTo(to) : this.#outgoing.get(to);
    if (link === undefined || !(isLarge || link.sender.hasBacklog))
      return net.send(to, channel, frame, urgency);
    const { sender, staged } = link;
    if (sender.window.isFast && !sender.hasBacklog && !staged.awaitsAppend) {
      const isSent = net.send(to, channel, frame, urgency);
      if (isSent) sender.recordDirect(channel, length);
      return isSent;
    }
    const append = appendRangeOf(frame);
    const orderKey = orderKeyOfFrame(frame);
    const isPaced =
      (append ?? orderKey) !== undefined ||
      (isLarge && (channel === "bulk" || isCallFrame(frame[0])));
    if (!isPaced) return net.send(to, channel, frame, urgency);
    if (sender.queuedBytes + length > QUEUED_BYTES_MAX[urgency ?? "urgent"]) return false;
    if (append !== undefined) staged.sendAppend(frame, append);
    else if (channel === "main")
      sender.enqueue(orderKey ?? `call ${frame[0]?.[0]} ${sizeClassOf(length)}`, "main", frame);
    // The first chunk of a bulk frame consists of its kind and its group.
    else if (!sender.isInTransit(frame)) sender.enqueue(`bulk ${frame[0]?.join()}`, "bulk", frame);
    return true;
  }

  /** Returns the current connection's state, or undefined if there is no connection. */
  linkTo(peer: NodeId): OutgoingLink | undefined {
    const known = this.#outgoing.get(peer);
    if (known !== undefined || !this.#deps.isConnected(peer)) return known;
    const { net, buffers } = this.#deps.ports;
    // The features came over the peer's own connection, so only a send shows whether this direction is connected.
    if (!net.send(peer, "main", [encodeLinkFrame({ kind: "probe", id: this.#nextId() })]))
      return undefined;
    const sender = new LinkSender({
      buffers,
      fragmentBytesMin: this.smallBytesMax,
      send: (channel, frame) => net.send(peer, channel, frame),
      nextId: () => this.#nextId(),
      nowMs: () => this.#deps.nowMs(),
    });
    const link = { sender, staged: new StagedCommands(sender) };
    this.#outgoing.set(peer, link);
    return link;
  }

  /** Handles a peer's frame, and takes over its reference if it is pooled. */
  onFrame(from: NodeId, channel: Channel, bytes: Uint8Array): void {
    let frame: Uint8Array | undefined = bytes;
    let destination = channel;
    // A fragment may complete a spliced frame, which in turn yields a Raft frame.
    while (frame !== undefined && isLinkFrame(frame)) {
      const outer: Uint8Array = frame;
      const message = decodeLinkFrame(outer);
      frame = undefined;
      if (message?.kind === "probe") this.#probes.set(from, message.id);
      else if (message?.kind === "echo") this.#onEcho(from, message);
      else if (message?.kind === "discard") this.#receiverOf(from).take(message.id);
      else if (message?.kind === "spliced") frame = this.#receiverOf(from).splice(message);
      else if (message?.kind === "fragment") {
        frame = this.#onFragment(from, message);
        if (message.destination === "bulk") destination = "bulk";
      }
      this.#deps.ports.buffers?.release(outer);
    }
    if (frame !== undefined) this.#deps.deliver(from, destination, frame);
  }

  /** Echoes probes and sends queued frames. Call it in each engine run, after the frames of that run. */
  run(nowMs: number): void {
    const stallMs = this.#stallMs(nowMs);
    this.#ranMs = nowMs;
    for (const [peer, id] of this.#probes) {
      this.#probes.delete(peer);
      this.#deps.ports.net.send(peer, "main", [
        encodeLinkFrame({ kind: "echo", id, arrivedMs: Math.floor(nowMs), stallMs }),
      ]);
    }
    for (const { sender, staged } of this.#outgoing.values()) {
      sender.window.recordStall(stallMs, nowMs);
      sender.run(nowMs);
      staged.expire(nowMs);
    }
    for (const receiver of this.#receivers.values()) receiver.expire(nowMs);
  }

  /** True while large frames are making progress on a slow link to or from this node. */
  get isBusy(): boolean {
    return this.#deps.nowMs() < this.#busyUntilMs;
  }

  /** True while large frames are in flight. The measurement of stalls then needs a run every 10 ms. */
  get hasTransfers(): boolean {
    for (const { sender } of this.#outgoing.values())
      if (sender.hasBacklog || sender.window.awaitedProbe !== undefined) return true;
    const nowMs = this.#deps.nowMs();
    for (const untilMs of this.#expectedUntilMs.values()) if (nowMs < untilMs) return true;
    return false;
  }

  /** Returns true if a large frame of the kind that `isWanted` recognises is arriving from a peer. */
  isReceiving(from: NodeId, isWanted: (start: Uint8Array) => boolean): boolean {
    return this.#receivers.get(from)?.isReceiving(isWanted, this.#deps.nowMs()) === true;
  }

  /** Drops the frames that are queued for a peer whose connection has closed. */
  forget(peer: NodeId): void {
    this.#outgoing.delete(peer);
  }

  /** Returns for how long before this run the process may have been too busy to read or write its sockets. */
  #stallMs(nowMs: number): number {
    return Math.min(STALL_MS_MAX, Math.max(0, Math.floor(nowMs - this.#ranMs) - RUN_EVERY_MS));
  }

  /** Returns the frame that the fragment completes, if any. */
  #onFragment(
    from: NodeId,
    fragment: Extract<LinkMessage, { kind: "fragment" }>,
  ): Uint8Array | undefined {
    const nowMs = this.#deps.nowMs();
    const isLast = fragment.offset + fragment.bytes.length === fragment.length;
    this.#busyUntilMs = nowMs + BUSY_MS;
    this.#expectedUntilMs.set(from, nowMs + (isLast ? NEXT_FRAME_MS : BUSY_MS));
    return this.#receiverOf(from).add(fragment, nowMs);
  }

  #onEcho(from: NodeId, echo: Extract<LinkMessage, { kind: "echo" }>): void {
    const sender = this.#outgoing.get(from)?.sender;
    const nowMs = this.#deps.nowMs();
    sender?.window.recordStall(this.#stallMs(nowMs), nowMs);
    sender?.window.echoed(echo, nowMs, this.#deps.wallMs());
    if (sender?.hasBacklog === true) this.#busyUntilMs = nowMs + BUSY_MS;
  }

  #receiverOf(peer: NodeId): LinkReceiver {
    const receiver = this.#receivers.get(peer) ?? new LinkReceiver(this.#deps.ports.buffers);
    this.#receivers.set(peer, receiver);
    return receiver;
  }

  #nextId(): number {
    this.#lastId = (this.#lastId ?? this.#deps.ports.random.nextU32() * IDS_PER_PROCESS) + 1;
    return this.#lastId;
  }
}
