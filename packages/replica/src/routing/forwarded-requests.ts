/**
 * Serves the requests that other nodes forward to this one, and sends the responses back. See router.ts for the other
 * end.
 */

import {
  type GroupId,
  type MonotonicMs,
  monotonic,
  type NodeId,
  RecentMap,
  TransientMap,
} from "@kqueuey/base";
import { type EngineReply, failure, type ServedCall } from "../api/engine-request.ts";
import { headroomOf } from "../api/lease-headroom.ts";
import type { Urgency } from "../api/ports.ts";
import type { Ticket } from "../api/ticket.ts";
import type { Replica } from "../group/replica.ts";
import { controlFrame, type Frame } from "../wire/frame.ts";
import { encodeReply } from "../wire/reply.ts";
import { decodeRequest } from "../wire/request.ts";
import type { CommandStager } from "./command-stager.ts";
import type { MetadataBarrierDeps } from "./metadata-barrier.ts";
import { ResponseBacklog } from "./response-backlog.ts";
import { BUSY, isDelivery, RETRY_REPLY, urgencyOf } from "./router-replies.ts";

/** How many rejections are remembered. A duplicate of a rejected request must not be executed. */
const REJECTIONS_MAX = 1_000;

/** The part of a replica that the router uses. */
export type RoutedReplica = Pick<Replica, "isLeader" | "role" | "submit" | "cancel" | "undo"> & {
  readonly machine: ReturnType<MetadataBarrierDeps["machine"]>;
};

/** The collaborators of {@link ForwardedRequests}. */
export interface ForwardedRequestsDeps {
  readonly stager: Pick<CommandStager, "take">;
  replica(group: GroupId): RoutedReplica | undefined;
  send(to: NodeId, frame: readonly Uint8Array[], urgency: Urgency): boolean;
  /** Reports the completion of a forwarded request that has a call id. */
  served(call: ServedCall): void;
  /**
   * Releases the memory that a receive's body records occupy in the response budget, after they were sent or are no
   * longer needed.
   */
  released(records: readonly Uint8Array[]): void;
}

/** A request that a peer forwarded to this node. `key` combines the peer's id and its serial. */
interface Forwarded {
  readonly key: string;
  readonly requester: Requester;
  readonly group: GroupId;
  readonly ticket: Ticket;
}

/** The peer that forwarded a request, and its serial for it. */
interface Requester {
  readonly peer: NodeId;
  readonly serial: number;
}

/** The private state of {@link ForwardedRequests}, for the invariant checks. */
export interface ForwardedInternals {
  readonly forwarded: Pick<TransientMap<string, Forwarded>, "size" | "values">;
  readonly unsentReplies: ReadonlyMap<string, Requester>;
}

/** The requests that peers have forwarded to this node. */
export class ForwardedRequests {
  readonly #deps: ForwardedRequestsDeps;
  readonly #callsMax: number;
  /** The forwarded requests in progress, by peer and serial. */
  readonly #forwarded = new TransientMap<string, Forwarded>();
  /** The recent rejections of forwarded requests, by the same key. */
  readonly #rejections = new RecentMap<string, EngineReply>(REJECTIONS_MAX);
  readonly #backlog = new ResponseBacklog();
  /** The requests whose response could not be sent, by the same key. The peer is told to retry when it reconnects. */
  readonly #unsentReplies = new Map<string, Requester>();
  #nowMs: MonotonicMs = monotonic(0);

  constructor(callsMax: number, deps: ForwardedRequestsDeps) {
    this.#callsMax = callsMax;
    this.#deps = deps;
  }

  /** The state that the invariant checks read. */
  get internals(): ForwardedInternals {
    return { forwarded: this.#forwarded, unsentReplies: this.#unsentReplies };
  }

  /** True if responses are waiting for room on a link, which no input announces. */
  get hasBacklog(): boolean {
    return !this.#backlog.isEmpty;
  }

  /** Advances the clock by which the duration of a request is measured. */
  setTime(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
  }

  /** Sends the buffered responses. */
  run(): void {
    this.#backlog.run(({ peer, frame }) => this.#deps.send(peer, frame, "deferrable"));
  }

  /** Handles a forwarded request. It is executed or rejected here, and never forwarded again. */
  onRequest(from: NodeId, frame: Omit<Extract<Frame, { kind: "request" }>, "kind">): void {
    const key = `${from}/${frame.serial}`;
    // Ignore a duplicate. The first copy produces the response, and a second outcome could differ from it.
    if (this.#forwarded.has(key)) return;
    this.#unsentReplies.delete(key);
    const { serial } = frame;
    const requester: Requester = { peer: from, serial };
    const rejection = this.#rejections.get(key);
    if (rejection !== undefined) {
      this.#reply(requester, rejection);
      return;
    }
    const sinceMs = this.#nowMs;
    const request = decodeRequest(frame.request, frame.precondition);
    const replica = this.#deps.replica(frame.group);
    const isFull = this.#forwarded.size >= this.#callsMax * (request ? headroomOf(request) : 1);
    if (request === undefined) {
      this.#reply(
        requester,
        failure(
          "MALFORMED_REQUEST",
          `the leader could not decode the request that node ${from} forwarded: please report this bug`,
        ),
      );
    } else if (replica === undefined || (isFull && !isDelivery(request))) {
      this.#reply(requester, { kind: "not-leader", leader: 0 });
    } else {
      const ticket: Ticket = {
        reply: (reply) => {
          // The request is void if the connection broke meanwhile, and its serial may now belong to another request.
          const isWanted = this.#forwarded.get(key)?.ticket === ticket;
          const lost = (): void => {
            if (reply.kind !== "granted") return;
            this.#deps.released(reply.records);
            replica.undo(reply.grant);
          };
          const { callId } = frame;
          if (callId !== undefined && request !== undefined) {
            const result = reply.kind === "failed" ? reply.code : reply.kind;
            const durationMs = this.#nowMs - sinceMs;
            this.#deps.served({ callId, from, requestKind: request.kind, durationMs, result });
          }
          if (isWanted) {
            this.#forwarded.delete(key);
            if (reply.kind === "failed") this.#rejections.set(key, reply);
            this.#reply(requester, reply, lost);
          } else lost();
        },
        cancelled: false,
        origin: from,
        receive: 0,
      };
      const { group } = frame;
      this.#forwarded.set(key, { key, requester, group, ticket });
      if (!this.#deps.stager.take(group, ticket, request)) replica.submit(ticket, request);
    }
  }

  /** Cancels a request that a peer forwarded to this node. */
  onCancel(from: NodeId, serial: number): void {
    const key = `${from}/${serial}`;
    this.#backlog.drop(key);
    const found = this.#forwarded.get(key);
    if (found === undefined) return;
    this.#forwarded.delete(key);
    this.#deps.replica(found.group)?.cancel(found.ticket);
  }

  /** Tells a reconnected peer to retry the requests whose responses could not be sent. */
  peerUp(peer: NodeId): void {
    for (const [key, requester] of this.#unsentReplies) {
      if (requester.peer !== peer) continue;
      const frame = controlFrame({ kind: "reply", serial: requester.serial, reply: RETRY_REPLY });
      // The connection may have closed again. The remaining requests wait for the next one.
      if (!this.#deps.send(peer, frame, "urgent")) return;
      this.#unsentReplies.delete(key);
    }
  }

  /** Cancels the requests of a peer whose connection has closed. */
  peerDown(peer: NodeId): void {
    // Each direction has its own connection, so the peer may have noticed the failure first and already sent new
    // requests, which are dropped here. Remember them, so that the peer is told to retry as soon as a connection works.
    for (const { serial } of this.#backlog.dropAllFor(peer)) {
      this.#unsentReplies.set(`${peer}/${serial}`, { peer, serial });
    }
    for (const { key, requester, group, ticket } of this.#forwarded.values()) {
      if (ticket.origin !== peer) continue;
      this.#forwarded.delete(key);
      this.#deps.replica(group)?.cancel(ticket);
      this.#unsentReplies.set(key, requester);
    }
  }

  /**
   * Sends a reply to a peer. Under backpressure, a large reply is buffered. If the backlog is full too, a THROTTLED
   * failure, which always fits, is sent instead. `lost` is called if the reply itself is not sent.
   */
  #reply(to: Requester, reply: EngineReply, lost: () => void = () => undefined): void {
    const { peer, serial } = to;
    const frame = controlFrame({ kind: "reply", serial, reply: encodeReply(reply) });
    // The outcome of a command must never be rejected for its size.
    const urgency = reply.kind === "outcome" ? "urgent" : urgencyOf(frame);
    const sent = (): void => {
      if (reply.kind === "granted") this.#deps.released(reply.records);
    };
    const key = `${peer}/${serial}`;
    if (this.#deps.send(peer, frame, urgency)) sent();
    else if (urgency === "urgent" || !this.#backlog.add(key, { peer, serial, frame, sent, lost })) {
      lost();
      const rejection = controlFrame({ kind: "reply", serial, reply: encodeReply(BUSY) });
      if (!this.#deps.send(peer, rejection, "urgent")) this.#unsentReplies.set(key, to);
    }
  }
}
