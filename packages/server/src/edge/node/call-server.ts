/**
 * Serves the engine requests of one edge's message calls. Each call is authorized and throttled here, as `guardBroker`
 * does for the node's own calls, directly before its first request enters the engine. A change of a key or a policy
 * therefore applies to all edges as soon as the node has applied it, and the limits of a key are counted in one place.
 */
import type { ByteReader, GroupId, MonotonicMs } from "@kqueuey/base";
import { RecentMap, TransientMap } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import { type QueueId, queueId, requestIdBytes } from "@kqueuey/queue";
import {
  type EngineReply,
  encodeReply,
  type Granted,
  isCollision,
  LARGE_RESPONSE_BYTES,
  METADATA_GROUP,
  type RequestHandle,
  responseBytesOf,
  type TracedRequest,
} from "@kqueuey/replica";
import type { CallContext } from "../../broker/broker.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { withRandomRequestId } from "../../broker/calls/request-ids.ts";
import {
  type CallFrame,
  type MachineClocks,
  readCall,
  type Ticket,
  undoGrant,
  writeClocks,
  writeReplyFrame,
} from "../call-frames.ts";
import { type Channel, MESSAGE } from "../channel.ts";
import type { EdgeCalls, NodeCalls } from "../protocol.ts";
import { type Rpc, toPlainError } from "../rpc.ts";
import type { NodeServices } from "./node-services.ts";
import { checkVerified, currentPrincipal } from "./remote-caller.ts";

/** Dependencies of `CallServer`. */
export interface CallServerDeps extends Pick<NodeServices, "host" | "engine" | "access"> {
  readonly machine: MachineClocks;
  readonly channel: Channel;
  readonly rpc: Pick<Rpc<NodeCalls, EdgeCalls>, "notify">;
  monotonicMs(): MonotonicMs;
}

/** How many refused calls are remembered. The further requests of such a call follow its first one closely. */
const REFUSALS_MAX = 10_000;
/** The authorizer does not use the signal of a context. */
const NO_SIGNAL = new CallAborter();

/** Passes an edge's requests to the engine, and the replies back. */
export class CallServer {
  readonly #deps: CallServerDeps;
  /** The requests in flight by serial. The engine limits their number. */
  readonly #handles = new TransientMap<number, { readonly handle: RequestHandle }>();
  /** The bodies of the large responses that the edge has not encoded yet. */
  readonly #held = new Map<number, Granted["records"]>();
  readonly #refusals = new RecentMap<number, KQueueyError>(REFUSALS_MAX);
  /** The batch in which the clocks were last sent. */
  #clocksBatch = -1;

  constructor(deps: CallServerDeps) {
    this.#deps = deps;
  }

  /** Handles a message. Returns false if it is malformed. */
  onMessage(kind: number, payload: ByteReader): boolean {
    if (kind === MESSAGE.call) {
      const call = readCall(payload);
      if (call !== undefined) this.#onCall(call);
      return call !== undefined;
    }
    const serial = payload.u53();
    if (kind === MESSAGE.cancel) this.#cancel(serial);
    else if (kind === MESSAGE.released) this.#release(serial);
    else return false;
    return payload.ok;
  }

  /**
   * Cancels the edge's requests and frees its share of the response budget. Grants that were sent to it are left to
   * expire, because it may have delivered them.
   */
  onClose(): void {
    for (const { handle } of this.#handles.values()) this.#deps.engine.cancel(handle);
    for (const serial of this.#held.keys()) this.#release(serial);
  }

  #onCall(call: CallFrame): void {
    const { serial, group, ticket } = call;
    const refusal =
      ticket && (ticket.isOpening ? this.#admit(ticket) : this.#refusals.get(ticket.number));
    if (ticket !== undefined && refusal !== undefined) {
      this.#refusals.set(ticket.number, refusal);
      this.#deps.rpc.notify("refuse", { serial, error: toPlainError(refusal) });
      return;
    }
    const isRateLimited = ticket !== undefined && this.#deps.access.isRateLimited(ticket.principal);
    let isDone = false;
    const handle = this.#deps.engine.call(group, this.#requestOf(call), (reply) => {
      isDone = true;
      this.#handles.delete(serial);
      if (reply.kind === "granted") this.#onGranted(call, reply);
      else this.#reply(serial, reply, false, isRateLimited);
    });
    // The command that undoes a grant must complete even if the edge exits.
    if (!isDone && ticket !== undefined) this.#handles.set(serial, { handle });
  }

  #admit(ticket: Ticket): KQueueyError | undefined {
    const { access } = this.#deps;
    const context = this.#contextOf(ticket);
    return (
      checkVerified(access, ticket) ??
      this.#authorize(context, ticket) ??
      access.consumeRateLimit(context, ticket.bytes, ticket.method)
    );
  }

  #contextOf(ticket: Ticket): CallContext {
    const principal = currentPrincipal(this.#deps.access, ticket);
    return { principal, from: ticket.from, isEncrypted: ticket.isEncrypted, signal: NO_SIGNAL };
  }

  #authorize(context: CallContext, { method, queue }: Ticket): KQueueyError | undefined {
    const { access } = this.#deps;
    const rejection = access.authorize(context, method, queue);
    if (rejection !== undefined) access.recordAudit(context, method, queue, rejection);
    return rejection;
  }

  #requestOf({ group, ticket, request }: CallFrame): TracedRequest {
    if (ticket === undefined) return request;
    if (!("command" in request)) return { caller: ticket, ...request };
    // A long poll keeps its command, which must not keep the whole batch in memory.
    let command = request.kind === "receive" ? request.command.slice() : request.command;
    if (group === METADATA_GROUP && ticket.isFirstTry && this.#collides(command)) {
      command = withRandomRequestId(this.#deps.host, command);
    }
    return { caller: ticket, ...request, command };
  }

  /** The leader of a data group detects two callers with the same request id. For group 0, the local replica does. */
  #collides(command: Uint8Array): boolean {
    const hash = requestIdBytes(command)?.subarray(1);
    const machine = this.#deps.engine.replica(METADATA_GROUP)?.machine;
    return (
      hash !== undefined && isCollision(hash, (id) => machine?.isKnownRequestHash(id) === true)
    );
  }

  /** Authorizes a receive again, because its key or the queue's policy may have changed while it waited. */
  #onGranted({ serial, group, ticket }: CallFrame, granted: Granted): void {
    const { engine, rpc } = this.#deps;
    const rejection = ticket && this.#authorize(this.#contextOf(ticket), ticket);
    if (rejection !== undefined) {
      undoGrant(engine, group, granted);
      rpc.notify("refuse", { serial, error: toPlainError(rejection) });
      return;
    }
    const { grant, records } = granted;
    if (grant.sourceQueues !== undefined) this.#sendSourceQueues(grant.sourceQueues);
    if (grant.count > 0) this.#sendClocks();
    const isHeld = responseBytesOf(records) >= LARGE_RESPONSE_BYTES;
    if (isHeld) this.#held.set(serial, records);
    this.#reply(serial, granted, isHeld);
  }

  #sendSourceQueues(ids: Iterable<number>): void {
    const machine = this.#deps.engine.replica(METADATA_GROUP)?.machine;
    const entries = new Map<QueueId, Uint8Array>();
    for (const id of new Set(ids)) {
      if (id === 0) continue;
      const entry = machine?.catalogueEntry(
        machine.remoteQueues.parentOf(queueId(id)) ?? queueId(id),
      );
      entries.set(queueId(id), encodeReply({ kind: "found", entry }));
    }
    if (entries.size > 0) this.#deps.rpc.notify("sourceQueues", entries);
  }

  /** Sends the time of every group before the first grant of a batch. */
  #sendClocks(): void {
    const { channel, engine, monotonicMs } = this.#deps;
    if (this.#clocksBatch === channel.batches) return;
    this.#clocksBatch = channel.batches;
    const groups: GroupId[] = [METADATA_GROUP];
    for (const { id } of engine.layout?.groups ?? []) groups.push(id);
    let nowMs: MonotonicMs | undefined;
    writeClocks(channel.begin(MESSAGE.clocks), this.#deps.machine, groups, (group) => {
      nowMs ??= monotonicMs();
      return engine.clusterNow(group, nowMs);
    });
    channel.end();
  }

  #reply(serial: number, reply: EngineReply, isHeld: boolean, isRateLimited = false): void {
    const { channel } = this.#deps;
    writeReplyFrame(channel.begin(MESSAGE.reply), { serial, reply, isHeld, isRateLimited });
    channel.end();
  }

  /** Even a cancelled request gets a reply, so that the edge knows that no grant can arrive for it any more. */
  #cancel(serial: number): void {
    const handle = this.#handles.get(serial)?.handle;
    if (handle === undefined) return;
    this.#handles.delete(serial);
    this.#deps.engine.cancel(handle);
    this.#reply(serial, CANCELLED, false);
  }

  #release(serial: number): void {
    const records = this.#held.get(serial);
    this.#held.delete(serial);
    if (records !== undefined) this.#deps.engine.released(records);
  }
}

const CANCELLED: EngineReply = {
  kind: "failed",
  code: "CANCELLED",
  message: "the caller cancelled the call",
};
