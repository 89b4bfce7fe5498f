/**
 * The engine as an edge sees it. Requests go over the pipe to the node's engine, each with the ticket of its broker
 * call. The node answers every request exactly once, so a grant for a cancelled receive is always seen and undone.
 */
import type { ByteReader, ClusterTimeMs, GroupId, MonotonicMs } from "@kqueuey/base";
import { clusterTime, TransientMap } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import type { EngineReply, Granted, RequestHandle, TracedRequest } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallSignal } from "../../broker/call-signal.ts";
import type { CallEngine, LocalReplica } from "../../broker/calls/call-engine.ts";
import {
  type MachineClocks,
  readClocks,
  readReplyFrame,
  type Ticket,
  undoGrant,
  writeCall,
} from "../call-frames.ts";
import { type Channel, MESSAGE } from "../channel.ts";

/** The signal of a message call. Every engine request carries its call's signal, which is how it gets the ticket. */
export class TicketSignal implements CallSignal {
  /** The node's reason for refusing the call, with the details that an engine reply cannot carry. */
  refusal: KQueueyError | undefined;
  /** Whether a reply has said that the caller has a rate limit. */
  isRateLimited = false;
  readonly #signal: CallSignal;
  readonly #ticket: Ticket;
  #isPresented = false;

  /** `ticket` is the one for the call's first request. */
  constructor(signal: CallSignal, ticket: Ticket) {
    this.#signal = signal;
    this.#ticket = ticket;
  }

  /** Whether the node has been asked to admit the call. */
  get isPresented(): boolean {
    return this.#isPresented;
  }

  get aborted(): boolean {
    return this.#signal.aborted;
  }

  get callId(): string | undefined {
    return this.#ticket.callId;
  }

  /** Returns the ticket for the call's next request. */
  present(): Ticket {
    if (this.#isPresented) return { ...this.#ticket, isOpening: false };
    this.#isPresented = true;
    return this.#ticket;
  }

  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void {
    this.#signal.addEventListener(type, listener, options);
  }

  removeEventListener(type: "abort", listener: () => void): void {
    this.#signal.removeEventListener(type, listener);
  }
}

interface PendingRequest {
  readonly group: GroupId;
  readonly signal: TicketSignal | undefined;
  /** Undefined once the request has been cancelled. */
  done: ((reply: EngineReply) => void) | undefined;
}

/** Dependencies of `RemoteEngine`. */
export interface RemoteEngineDeps {
  readonly channel: Pick<Channel, "begin" | "end">;
  readonly catalogue: LocalReplica;
  readonly machine: MachineClocks;
  monotonicMs(): MonotonicMs;
}

/** Implements `CallEngine` over the pipe. */
export class RemoteEngine implements CallEngine {
  readonly #deps: RemoteEngineDeps;
  /** The requests in flight by serial. The limits on connections and on their calls bound the number. */
  readonly #pending = new TransientMap<number, PendingRequest>();
  /** The serials of the grants that count against the node's response budget. */
  readonly #held = new WeakMap<Granted["records"], number>();
  /** The cluster time of each group at `atMs`. */
  #clocks: { readonly times: ReadonlyMap<GroupId, number>; readonly atMs: number } | undefined;
  #serial = 0;

  constructor(deps: RemoteEngineDeps) {
    this.#deps = deps;
  }

  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle {
    const { channel } = this.#deps;
    const signal = request.caller instanceof TicketSignal ? request.caller : undefined;
    this.#serial += 1;
    const serial = this.#serial;
    this.#pending.set(serial, { group, signal, done });
    writeCall(channel.begin(MESSAGE.call), { serial, group, ticket: signal?.present(), request });
    channel.end();
    return serial;
  }

  cancel(handle: RequestHandle): void {
    const pending = this.#pending.get(handle);
    if (pending?.done === undefined) return;
    pending.done = undefined;
    this.#send(MESSAGE.cancel, handle);
  }

  released(records: Granted["records"]): void {
    const serial = this.#held.get(records);
    if (serial === undefined) return;
    this.#held.delete(records);
    this.#send(MESSAGE.released, serial);
  }

  replica(group: GroupId): LocalReplica | undefined {
    return group === METADATA_GROUP ? this.#deps.catalogue : undefined;
  }

  clusterNow(group: GroupId, nowMs: MonotonicMs): ClusterTimeMs | undefined {
    const time = this.#clocks?.times.get(group);
    if (time === undefined || this.#clocks === undefined) return undefined;
    return clusterTime(Math.floor(time + Math.max(0, nowMs - this.#clocks.atMs)));
  }

  /** Handles a message. Returns false if it is malformed. */
  onMessage(kind: number, payload: ByteReader): boolean {
    if (kind === MESSAGE.clocks) {
      // The local clock is read first, so a pause between the two readings makes a grant look older, not younger.
      this.#clocks = {
        atMs: this.#deps.monotonicMs(),
        times: readClocks(payload, this.#deps.machine),
      };
      return payload.ok;
    }
    const frame = kind === MESSAGE.reply ? readReplyFrame(payload) : undefined;
    if (frame === undefined) return false;
    const { serial, reply, isHeld } = frame;
    const limited = frame.isRateLimited === true ? this.#pending.get(serial)?.signal : undefined;
    if (limited !== undefined) limited.isRateLimited = true;
    if (isHeld && reply.kind === "granted") this.#held.set(reply.records, serial);
    this.#complete(serial, reply);
    return true;
  }

  /** Fails a request whose call the node has refused. */
  onRefused(serial: number, error: KQueueyError): void {
    const signal = this.#pending.get(serial)?.signal;
    if (signal !== undefined) signal.refusal = error;
    this.#complete(serial, { kind: "failed", code: error.code, message: error.message });
  }

  #complete(serial: number, reply: EngineReply): void {
    const pending = this.#pending.get(serial);
    if (pending === undefined) return;
    this.#pending.delete(serial);
    if (pending.done !== undefined) pending.done(reply);
    else if (reply.kind === "granted") undoGrant(this, pending.group, reply);
  }

  #send(kind: typeof MESSAGE.cancel | typeof MESSAGE.released, serial: number): void {
    const { channel } = this.#deps;
    channel.begin(kind).u53(serial);
    channel.end();
  }
}
