/**
 * Routes each request from this node's API endpoints to the leader of its Raft group. A request is executed locally,
 * forwarded over one hop, or held until there is a leader. Mutating requests carry request ids, so retrying after a
 * lost response is safe.
 */
import type { GroupId, MonotonicMs, NodeId, Random, Term } from "@kqueuey/base";
import { ByteReader, between, monotonic, RecentMap, TransientMap } from "@kqueuey/base";
import type {
  EngineReply,
  Granted,
  RequestHandle,
  ServedCall,
  TracedRequest,
} from "../api/engine-request.ts";
import { failure } from "../api/engine-request.ts";
import type { Urgency } from "../api/ports.ts";
import type { Ticket } from "../api/ticket.ts";
import type { Replica } from "../group/replica.ts";
import { CUT_OFF } from "../health/isolation.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { undoGrantCommand } from "../receives/undo-grant.ts";
import { CALL_IDS, INSPECT_QUERIES, LEVEL_6 } from "../wire/features.ts";
import { controlFrame, type Frame } from "../wire/frame.ts";
import { decodeReply, encodeReply } from "../wire/reply.ts";
import { decodeRequest, encodeRequest } from "../wire/request.ts";
import {
  CATCH_UP_MS_MAX,
  grantWaitMsMax,
  hasDeadLetters,
  MetadataBarrier,
  type MetadataBarrierDeps,
} from "./metadata-barrier.ts";
import { ResponseBacklog } from "./response-backlog.ts";
import {
  asUncertain,
  BUSY,
  isDelivery,
  isResult,
  isUndo,
  METADATA_BEHIND,
  RETRY_REPLY,
  urgencyOf,
} from "./router-replies.ts";

/** The range of the random delay before retrying a request that found no leader or the wrong one. */
const RETRY_DELAY_MS = { from: 5, to: 25 };

/** A peer reports its features within this time after connecting. */
const FEATURES_WITHIN_MS = 1_000;

/** A call to group 0 waits this long even at an isolated node, because the outage may be brief. */
const CUT_OFF_WAIT_MS = 2_000;

/** How many rejections are remembered. A duplicate of a rejected request must not be executed. */
const REJECTIONS_MAX = 1_000;

/** Each process starts its call serials at a random multiple of this. All serials stay below 2^53. */
const SERIALS_PER_PROCESS = 2 ** 20;

/** The part of a replica that the router uses. */
export type RoutedReplica = Pick<Replica, "isLeader" | "role" | "submit" | "cancel" | "undo"> & {
  readonly machine?: ReturnType<MetadataBarrierDeps["machine"]>;
};

/** The collaborators of {@link Router}. */
export interface RouterDeps {
  readonly id: NodeId;
  readonly random: Random;
  replica(group: GroupId): RoutedReplica | undefined;
  /** Returns the leader that the nodes report for a data group. See group-table.ts. */
  reportedLeader?(group: GroupId): { readonly node: NodeId; readonly term: Term } | undefined;
  /** Returns false if this node's copy of group 0 is too old to serve calls to data groups. See metadata-lag.ts. */
  isMetadataCurrent?(): boolean;
  /** Returns true if calls to the group should leave this node. See isolation.ts. */
  isCutOffFrom?(group: GroupId): boolean;
  /** Returns true if the request must wait for the migration of older data. See migration.ts. */
  mustWait?(request: TracedRequest): boolean;
  send(to: NodeId, frame: readonly Uint8Array[], urgency: Urgency): boolean;
  /** Returns whether a peer supports the named feature, or undefined if it has not reported its features yet. */
  understands(peer: NodeId, feature: string): boolean | undefined;
  /** Reports the completion of a forwarded request that has a call id. */
  served?(call: ServedCall): void;
  /**
   * Releases the memory that a receive's body records occupy in the response budget, after they were sent or are no
   * longer needed.
   */
  released(records: readonly Uint8Array[]): void;
}

interface Call {
  readonly serial: number;
  readonly group: GroupId;
  request: TracedRequest;
  /** When a receive stops waiting for messages. The call itself may take longer. */
  waitUntilMs: number;
  deadlineMs: number;
  readonly done: (reply: EngineReply) => void;
  state: CallState;
  /** True if an earlier attempt ended without a definite outcome, so it may have been executed. */
  mayHaveExecuted: boolean;
}

/** An abandoned receive, and the time until which a late response to it is still handled. */
interface AbandonedReceive {
  readonly serial: number;
  readonly group: GroupId;
  readonly untilMs: number;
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

type CallState =
  | { readonly kind: "waiting"; readonly untilMs: number }
  | { readonly kind: "local"; readonly ticket: Ticket }
  | { readonly kind: "forwarded"; readonly node: NodeId };

/** Routes this node's calls and serves the requests that peers forward to it. */
export class Router {
  readonly #deps: RouterDeps;
  readonly #timeoutMs: number;
  readonly #callsMax: number;
  readonly #calls = new TransientMap<number, Call>();
  /** The calls that are waiting for a leader or for their retry delay. */
  readonly #waiting = new Set<Call>();
  /** The calls made since the last `beginRun`. The next `beginRun` moves their deadlines to count from its time. */
  #newCalls: Call[] = [];
  /** The calls to data groups that have not passed the metadata lag check, which needs the time of the next run. */
  #unchecked: Call[] = [];
  /** The forwarded requests in progress, by peer and serial. */
  readonly #forwarded = new TransientMap<string, Forwarded>();
  /** The recent rejections of forwarded requests, by the same key. */
  readonly #rejections = new RecentMap<string, EngineReply>(REJECTIONS_MAX);
  readonly #backlog = new ResponseBacklog();
  /** The requests whose response could not be sent, by the same key. The peer is told to retry when it reconnects. */
  readonly #unsentReplies = new Map<string, Requester>();
  /** The receives that were abandoned after being forwarded. A grant that still arrives for one is undone. */
  readonly #abandoned = new TransientMap<number, AbandonedReceive>();
  readonly #barrier = new MetadataBarrier({
    machine: () => this.#deps.replica(METADATA_GROUP)?.machine,
    isFollower: () => ![0, this.#deps.id].includes(this.leaderOf(METADATA_GROUP)),
    askLeader: (done) => this.#start(METADATA_GROUP, { kind: "catchUp" }, done),
    cancel: (handle) => this.cancel(handle),
  });
  /** The serial of the last call. */
  #serial: number;
  #nowMs: MonotonicMs = monotonic(0);
  #nextExpiryMs = 0;

  /** A call fails with UNAVAILABLE after `timeoutMs`, in addition to any wait time of a receive. */
  constructor(limits: { readonly timeoutMs: number; readonly callsMax: number }, deps: RouterDeps) {
    this.#timeoutMs = limits.timeoutMs;
    this.#callsMax = limits.callsMax;
    this.#deps = deps;
    // A response to this node's previous process may still be in flight, and must not match a call of this process.
    this.#serial = deps.random.nextU32() * SERIALS_PER_PROCESS;
  }

  /** The number of calls in flight. */
  get calls(): number {
    return this.#calls.size;
  }

  /** True if calls are waiting for a leader, for their retry delay or at the metadata barrier. */
  get hasWaitingCalls(): boolean {
    return this.#waiting.size + this.#barrier.size > 0;
  }

  /** True if calls are waiting only for the next `run`. */
  get hasUnstartedCalls(): boolean {
    return this.#unchecked.length > 0 || this.#barrier.isDue;
  }

  /**
   * Returns a group's leader, or 0 if it is unknown. The local replica may know none, or only a former one if it was
   * removed from the group, so a reported leader of a later term takes precedence.
   */
  leaderOf(group: GroupId): NodeId | 0 {
    const role = this.#deps.replica(group)?.role;
    const reported = this.#deps.reportedLeader?.(group);
    if (reported === undefined) return role?.leader ?? 0;
    const isKnown = role !== undefined && role.leader !== 0 && role.term >= reported.term;
    return isKnown ? role.leader : reported.node;
  }

  /** Starts a call. Unless it is cancelled, `done` is called once, possibly synchronously. */
  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle {
    if (request.kind !== "catchUp") return this.#start(group, request, done);
    this.#serial += 1;
    const serial = this.#serial;
    const proceed = (): void => done({ kind: "applied", index: this.#barrier.appliedIndex });
    this.#barrier.wait(serial, { waitMsMax: CATCH_UP_MS_MAX, proceed });
    return serial;
  }

  #start(group: GroupId, request: TracedRequest, done: Call["done"]): RequestHandle {
    this.#serial += 1;
    const serial = this.#serial;
    const isFull = this.#calls.size + this.#barrier.size >= this.#callsMax;
    if (isFull && !isUndo(request) && !isDelivery(request)) {
      done(failure("THROTTLED", "this node has too many calls in flight: retry shortly"));
      return serial;
    }
    const waitMs = "waitMs" in request ? request.waitMs : 0;
    const call: Call = {
      serial,
      group,
      request,
      waitUntilMs: this.#nowMs + waitMs,
      deadlineMs: this.#nowMs + waitMs + this.#timeoutMs,
      done,
      state: { kind: "waiting", untilMs: 0 },
      mayHaveExecuted: false,
    };
    this.#calls.set(serial, call);
    this.#newCalls.push(call);
    if (group === METADATA_GROUP) this.#attempt(call);
    else this.#unchecked.push(call);
    return serial;
  }

  /** Cancels a call whose caller has gone. If it is a receive, its grant is undone. */
  cancel(handle: RequestHandle): void {
    const call = this.#calls.get(handle);
    if (call === undefined) this.#barrier.cancel(handle);
    else this.#abandon(call, call.deadlineMs);
  }

  /**
   * Starts an engine run. The deadlines of calls made since the previous run were computed from that run's time, which
   * is long past if the process was paused. They are therefore shifted to count from now.
   */
  beginRun(nowMs: MonotonicMs): void {
    const lateMs = nowMs - this.#nowMs;
    this.#nowMs = nowMs;
    for (const call of this.#newCalls) {
      call.waitUntilMs += lateMs;
      call.deadlineMs += lateMs;
    }
    this.#newCalls = [];
  }

  /** Sends buffered responses, retries the calls that are due, and fails those that timed out. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#backlog.run(({ peer, frame }) => this.#deps.send(peer, frame, "deferrable"));
    this.#barrier.run(nowMs);
    if (this.#unchecked.length > 0) this.#startUnchecked();
    for (const call of this.#waiting) {
      if (call.state.kind === "waiting" && call.state.untilMs <= nowMs) this.#attempt(call);
    }
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = nowMs + 50;
    for (const call of this.#calls.values()) {
      if (call.deadlineMs <= nowMs) this.#expire(call);
      else if (this.#isCutOff(call)) this.#end(call, CUT_OFF);
      else if (this.#isAtFormerLeader(call)) this.#retryLater(call);
    }
    for (const call of this.#abandoned.values()) {
      if (call.untilMs <= nowMs) this.#abandoned.delete(call.serial);
    }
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
    const isFull = this.#forwarded.size >= this.#callsMax;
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
            this.#deps.served?.({ callId, from, requestKind: request.kind, durationMs, result });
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
      replica.submit(ticket, request);
    }
  }

  /** Handles the response to a call that this node forwarded. */
  onReply(from: NodeId, serial: number, bytes: Uint8Array): void {
    const call = this.#calls.get(serial);
    const reply = decodeReply(new ByteReader(bytes));
    if (call === undefined) {
      this.#onLateReply(serial, reply);
      return;
    }
    if (call.state.kind === "waiting" && isResult(reply)) {
      // The call was waiting to retry, but the earlier attempt succeeded after all.
      this.#complete(call, reply);
      return;
    }
    if (call.state.kind !== "forwarded" || call.state.node !== from) return;
    this.#complete(
      call,
      reply ?? failure("UNAVAILABLE", `node ${from} sent a malformed response: retry the request`),
    );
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

  /** Handles a closed connection: calls forwarded to the peer are retried, and its forwarded requests are cancelled. */
  peerDown(peer: NodeId): void {
    for (const call of this.#calls.values()) {
      if (call.state.kind === "forwarded" && call.state.node === peer) this.#retryLater(call);
    }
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

  /** Retries all waiting calls immediately, because there may be a new leader. */
  leaderChanged(): void {
    for (const call of this.#waiting) call.state = { kind: "waiting", untilMs: 0 };
  }

  /**
   * Retries forwarded long polls without a wait time. The request id is unchanged, so the retry gets any messages that
   * were granted meanwhile.
   */
  endPolls(): void {
    for (const call of this.#calls.values()) {
      const isPoll = call.request.kind === "receive" || call.request.kind === "result";
      if (!isPoll || call.waitUntilMs <= this.#nowMs) continue;
      call.waitUntilMs = this.#nowMs;
      if (call.state.kind !== "forwarded") continue;
      this.#withdraw(call);
      this.#retryLater(call);
    }
  }

  /** Fails every call in flight, for a shutdown without a reachable leader. */
  endCalls(): void {
    this.#barrier.releaseAll();
    for (const call of this.#calls.values()) {
      this.#end(call, "this node is stopping and cannot reach a leader: retry on another node");
    }
  }

  /** Starts the new calls to data groups, or fails them if they may have been authorized with outdated metadata. */
  #startUnchecked(): void {
    const calls = this.#unchecked;
    this.#unchecked = [];
    const isCurrent = this.#deps.isMetadataCurrent?.() !== false;
    for (const call of calls) {
      if (this.#calls.get(call.serial) !== call) continue;
      if (isCurrent || isUndo(call.request)) this.#attempt(call);
      else this.#complete(call, METADATA_BEHIND);
    }
  }

  #attempt(call: Call): void {
    if (this.#deps.mustWait?.(call.request) === true) {
      this.#retryLater(call);
      return;
    }
    const replica = this.#deps.replica(call.group);
    const request = this.#withTimeLeft(call);
    if (replica?.isLeader === true) {
      const ticket: Ticket = {
        reply: (reply) => this.#complete(call, reply),
        cancelled: false,
        origin: 0,
        receive: 0,
      };
      this.#waiting.delete(call);
      call.state = { kind: "local", ticket };
      replica.submit(ticket, request);
      return;
    }
    const leader = this.leaderOf(call.group);
    if (leader !== 0 && leader !== this.#deps.id) {
      const isSupported =
        request.kind !== "inspect" || this.#deps.understands(leader, INSPECT_QUERIES);
      if (isSupported !== true) {
        if (isSupported === false) this.#waitForInspectSupport(call, leader);
        else this.#retryLater(call);
        return;
      }
      const dropsMark =
        "isRetry" in request && request.isRetry && !this.#deps.understands(leader, LEVEL_6);
      const frame = controlFrame({
        kind: "request",
        serial: call.serial,
        group: call.group,
        precondition: "precondition" in request ? request.precondition : undefined,
        callId:
          this.#deps.understands(leader, CALL_IDS) === true ? request.caller?.callId : undefined,
        request: encodeRequest(dropsMark ? { ...request, isRetry: false } : request),
      });
      if (this.#deps.send(leader, frame, urgencyOf(frame))) {
        this.#waiting.delete(call);
        call.state = { kind: "forwarded", node: leader };
        return;
      }
    }
    this.#retryLater(call);
  }

  /**
   * Returns true if a call waits for a node that no longer leads its group. A paused or partitioned node keeps its
   * connections open, so nothing else would end the wait before the call's deadline.
   */
  #isAtFormerLeader({ group, state }: Call): boolean {
    if (state.kind !== "forwarded") return false;
    const leader = this.leaderOf(group);
    return leader !== 0 && leader !== state.node;
  }

  /** An undo has no client that could retry it at another node, so it keeps waiting. */
  #isCutOff({ group, request, deadlineMs }: Call): boolean {
    if (this.#deps.isCutOffFrom?.(group) !== true || isUndo(request)) return false;
    const startedMs = deadlineMs - this.#timeoutMs - ("waitMs" in request ? request.waitMs : 0);
    return group !== METADATA_GROUP || this.#nowMs - startedMs >= CUT_OFF_WAIT_MS;
  }

  /** Waits briefly for the leader to report the inspection feature. A leader that does not is an older version. */
  #waitForInspectSupport(call: Call, leader: NodeId): void {
    if (call.deadlineMs - this.#timeoutMs + FEATURES_WITHIN_MS > this.#nowMs) {
      this.#retryLater(call);
      return;
    }
    this.#forget(call);
    const text = `the leader, node ${leader}, runs a version that cannot inspect queues: upgrade it`;
    call.done(failure("UNSUPPORTED", text));
  }

  #withTimeLeft(call: Call): TracedRequest {
    if (!("waitMs" in call.request)) return call.request;
    const waitMs = Math.max(0, Math.round(call.waitUntilMs - this.#nowMs));
    return waitMs === call.request.waitMs ? call.request : { ...call.request, waitMs };
  }

  #retryLater(call: Call): void {
    if (call.state.kind !== "waiting") call.mayHaveExecuted = true;
    // From now on, a known request id may stem from an earlier attempt, or from the caller's retry at another node.
    const { request } = call;
    if ("isFirstTry" in request && request.isFirstTry)
      call.request = { ...request, isFirstTry: false };
    const pause = between(this.#deps.random, RETRY_DELAY_MS.from, RETRY_DELAY_MS.to);
    call.state = { kind: "waiting", untilMs: this.#nowMs + pause };
    this.#waiting.add(call);
  }

  #complete(call: Call, reply: EngineReply): void {
    if (this.#calls.get(call.serial) !== call) return;
    if (reply.kind === "not-leader") {
      this.#retryLater(call);
      return;
    }
    this.#forget(call);
    if (reply.kind === "granted" && hasDeadLetters(reply.grant)) this.#holdGrant(call, reply);
    else call.done(call.mayHaveExecuted ? asUncertain(reply) : reply);
  }

  #holdGrant({ serial, group, done }: Call, reply: Granted): void {
    this.#barrier.wait(serial, {
      waitMsMax: grantWaitMsMax(reply.grant),
      proceed: () => done(reply),
      cancelled: () => {
        this.#deps.released(reply.records);
        this.#undo(group, reply);
      },
    });
  }

  /** Handles a response to an abandoned call by undoing its grant, if it has one. */
  #onLateReply(serial: number, reply: EngineReply | undefined): void {
    const call = this.#abandoned.get(serial);
    if (call === undefined) return;
    this.#abandoned.delete(serial);
    if (reply?.kind === "granted") this.#undo(call.group, reply);
  }

  #undo(group: GroupId, { grant }: Granted): void {
    if (grant.count === 0 || grant.replayed) return;
    this.call(group, { kind: "command", command: undoGrantCommand(grant) }, () => undefined);
  }

  /**
   * Sends a reply to a peer. Under backpressure, a large reply is buffered. If the backlog is full too, a THROTTLED
   * failure, which always fits, is sent instead. `lost` is called if the reply itself is not sent.
   */
  #reply(to: Requester, reply: EngineReply, lost: () => void = () => undefined): void {
    const { peer, serial } = to;
    const isEarlier = reply.kind === "described" && this.#deps.understands(peer, LEVEL_6) !== true;
    const encoded = encodeReply(isEarlier ? { inEarlierFormat: true, ...reply } : reply);
    const frame = controlFrame({ kind: "reply", serial, reply: encoded });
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

  #expire(call: Call): void {
    const seconds = Math.round(this.#timeoutMs / 100) / 10;
    const voters = call.group === 0 ? "the nodes" : `the replicas of group ${call.group}`;
    this.#end(
      call,
      `no leader responded within ${seconds} s: an election is in progress or a majority of ${voters} is down; retry the request`,
    );
  }

  #end(call: Call, why: string): void {
    this.#abandon(call, this.#nowMs + this.#timeoutMs);
    call.done(failure("UNAVAILABLE", why));
  }

  /** Abandons a call. A late response to a receive is still handled until `untilMs`. */
  #abandon(call: Call, untilMs: number): void {
    const { serial, group } = call;
    this.#forget(call);
    this.#withdraw(call);
    const isReplyDue = call.state.kind === "forwarded" || call.mayHaveExecuted;
    if (isReplyDue && call.request.kind === "receive") {
      this.#abandoned.set(serial, { serial, group, untilMs });
    }
  }

  #withdraw(call: Call): void {
    if (call.state.kind === "local") {
      this.#deps.replica(call.group)?.cancel(call.state.ticket);
    } else if (call.state.kind === "forwarded") {
      const frame = controlFrame({ kind: "cancel", serial: call.serial });
      this.#deps.send(call.state.node, frame, "urgent");
    }
  }

  #forget(call: Call): void {
    this.#calls.delete(call.serial);
    this.#waiting.delete(call);
  }
}
