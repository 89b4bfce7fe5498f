/**
 * Routes each request from this node's API endpoints to the leader of its Raft group. A request is executed locally,
 * forwarded over one hop, or held until there is a leader. Mutating requests carry request ids, so retrying after a
 * lost response is safe.
 */
import type { GroupId, MonotonicMs, NodeId, Random, Term } from "@kqueuey/base";
import { ByteReader, between, monotonic, TransientMap } from "@kqueuey/base";
import { withOlderFollowUps } from "@kqueuey/queue";
import type { EngineReply, Granted, RequestHandle, TracedRequest } from "../api/engine-request.ts";
import { type FailureReason, failure } from "../api/engine-request.ts";
import { headroomOf } from "../api/lease-headroom.ts";
import type { Ticket } from "../api/ticket.ts";
import { CUT_OFF } from "../health/isolation.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import type { PeerLinks } from "../links/peer-links.ts";
import { undoGrantCommand } from "../receives/undo-grant.ts";
import { featureFor, type PeerFeatures } from "../wire/features.ts";
import { controlFrame, isReplyFrame } from "../wire/frame.ts";
import { decodeReply } from "../wire/reply.ts";
import { encodeRequest } from "../wire/request.ts";
import { ForwardedRequests, type ForwardedRequestsDeps } from "./forwarded-requests.ts";
import {
  CATCH_UP_MS_MAX,
  grantWaitMsMax,
  hasDeadLetters,
  MetadataBarrier,
} from "./metadata-barrier.ts";
import {
  asUncertain,
  isDelivery,
  isResult,
  isUndo,
  METADATA_BEHIND,
  UNSUPPORTED,
  URGENT_BYTES_MAX,
  urgencyOf,
  whyStopped,
} from "./router-replies.ts";

/** The range of the random delay before retrying a request that found no leader or the wrong one. */
const RETRY_DELAY_MS = { from: 5, to: 25 };

/** A call to group 0 waits this long even at an isolated node, because the outage may be brief. */
const CUT_OFF_WAIT_MS = 2_000;

/** A call whose data is still crossing a slow link may exceed its deadline by this long. */
const TRANSFER_MS_MAX = 120_000;

/** The shortest time between two scans of all calls. */
const SCAN_INTERVAL_MS = 50;

/** Each process starts its call serials at a random multiple of this. All serials stay below 2^53. */
const SERIALS_PER_PROCESS = 2 ** 20;

/** The collaborators of {@link Router}. */
export interface RouterDeps extends ForwardedRequestsDeps {
  readonly id: NodeId;
  readonly random: Random;
  readonly links: Pick<PeerLinks, "isBusy" | "isReceiving">;
  readonly features: Pick<PeerFeatures, "hasReported" | "understands">;
  /** Returns the leader that the nodes report for a data group. See group-table.ts. */
  reportedLeader(group: GroupId): { readonly node: NodeId; readonly term: Term } | undefined;
  /** Returns false if this node's copy of group 0 is too old to serve calls to data groups. See metadata-lag.ts. */
  isMetadataCurrent(): boolean;
  /** Returns true if calls to the group should leave this node. See isolation.ts. */
  isCutOffFrom(group: GroupId): boolean;
  /** Returns true if a bug has stopped so many replicas of the group that it cannot elect a leader. */
  isStopped(group: GroupId): boolean;
  /** Returns true if the request must wait for the migration of older data. See migration.ts. */
  mustWait(request: TracedRequest): boolean;
  /** Reports the reply to a call, just before its caller gets it. */
  completed(reply: EngineReply): void;
}

/** A call in flight. */
export interface Call {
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

type CallState =
  | { readonly kind: "waiting"; readonly untilMs: number }
  | { readonly kind: "local"; readonly ticket: Ticket }
  | { readonly kind: "forwarded"; readonly node: NodeId };

/** The private state of {@link Router}, for the invariant checks. */
export interface RouterInternals {
  readonly id: NodeId;
  readonly calls: Pick<TransientMap<number, Call>, "get" | "values">;
  readonly waiting: ReadonlySet<Call>;
  readonly unchecked: readonly Call[];
  readonly leaders: ReadonlyMap<GroupId, NodeId | 0>;
  readonly scanDueMs: number;
}

/** Routes this node's calls. */
export class Router {
  /** Serves the requests that peers forward to this node. */
  readonly forwarded: ForwardedRequests;
  readonly #deps: RouterDeps;
  readonly #timeoutMs: number;
  readonly #callsMax: number;
  readonly #calls = new TransientMap<number, Call>();
  /** The calls that are waiting for a leader or for their retry delay. */
  readonly #waiting = new Set<Call>();
  /** The calls made since the last `run`. The next `beginRun` moves their deadlines to count from its time. */
  #newCalls: Call[] = [];
  /** The calls to data groups that have not passed the metadata lag check, which needs the time of the next run. */
  #unchecked: Call[] = [];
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
  /** The last seen leader of each group that has had a call since the last scan. */
  readonly #leaders = new Map<GroupId, NodeId | 0>();
  /** No call expires before this time. It is 0 after an event that may affect any call. */
  #scanDueMs = Number.POSITIVE_INFINITY;
  #nextCheckMs = 0;

  /** A call fails with UNAVAILABLE after `timeoutMs`, in addition to any wait time of a receive. */
  constructor(limits: { readonly timeoutMs: number; readonly callsMax: number }, deps: RouterDeps) {
    this.#timeoutMs = limits.timeoutMs;
    this.#callsMax = limits.callsMax;
    this.#deps = deps;
    this.forwarded = new ForwardedRequests(limits.callsMax, deps);
    // A response to this node's previous process may still be in flight, and must not match a call of this process.
    this.#serial = deps.random.nextU32() * SERIALS_PER_PROCESS;
  }

  /** The state that the invariant checks read. */
  get internals(): RouterInternals {
    return {
      id: this.#deps.id,
      calls: this.#calls,
      waiting: this.#waiting,
      unchecked: this.#unchecked,
      leaders: this.#leaders,
      scanDueMs: this.#scanDueMs,
    };
  }

  /** The number of calls in flight. */
  get calls(): number {
    return this.#calls.size;
  }

  /** True if calls are waiting for a leader, for their retry delay or at the metadata barrier. */
  get hasWaitingCalls(): boolean {
    return this.#waiting.size + this.#barrier.size > 0;
  }

  /** When `run` must next look for calls that have timed out or lost their leader. */
  get nextScanMs(): number {
    return Math.max(this.#scanDueMs, this.#nextCheckMs);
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
    const reported = this.#deps.reportedLeader(group);
    if (reported === undefined) return role?.leader ?? 0;
    const isKnown = role !== undefined && role.leader !== 0 && role.term >= reported.term;
    return isKnown ? role.leader : reported.node;
  }

  /** Starts a call. Unless it is cancelled, `done` is called once, possibly synchronously. */
  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle {
    if (request.kind !== "catchUp") return this.#start(group, request, done);
    this.#serial += 1;
    const serial = this.#serial;
    const proceed = (isCurrent: boolean): void =>
      done({ kind: "applied", index: this.#barrier.appliedIndex, isCurrent });
    this.#barrier.wait(serial, { waitMsMax: CATCH_UP_MS_MAX, proceed });
    return serial;
  }

  #start(group: GroupId, request: TracedRequest, done: Call["done"]): RequestHandle {
    this.#serial += 1;
    const serial = this.#serial;
    const isFull = this.#calls.size + this.#barrier.size >= this.#callsMax * headroomOf(request);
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
    this.#scanDueMs = Math.min(this.#scanDueMs, call.deadlineMs);
    this.#newCalls.push(call);
    if (group === METADATA_GROUP) this.#attempt(call);
    else this.#unchecked.push(call);
    return serial;
  }

  /** Cancels a call whose caller has gone. If it is a receive, its grant is undone. */
  cancel(handle: RequestHandle): void {
    const call = this.#calls.get(handle);
    if (call === undefined) this.#barrier.cancel(handle);
    else
      this.#abandon(
        call,
        this.#isTransferring(call) ? call.deadlineMs + TRANSFER_MS_MAX : call.deadlineMs,
      );
  }

  /**
   * Starts an engine run. The deadlines of calls made since the previous run were computed from that run's time, which
   * is long past if the process was paused. They are therefore shifted to count from now.
   */
  beginRun(nowMs: MonotonicMs): void {
    const lateMs = nowMs - this.#nowMs;
    this.#nowMs = nowMs;
    this.forwarded.setTime(nowMs);
    if (this.#newCalls.length === 0) return;
    for (const call of this.#newCalls) {
      call.waitUntilMs += lateMs;
      call.deadlineMs += lateMs;
    }
    this.#newCalls = [];
  }

  /** Sends buffered responses, retries the calls that are due, and fails those that timed out. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.forwarded.setTime(nowMs);
    this.forwarded.run();
    if (this.#newCalls.length > 0) this.#newCalls = [];
    this.#barrier.run(nowMs);
    if (this.#unchecked.length > 0) this.#startUnchecked();
    if (this.#waiting.size > 0) this.#retryDueCalls(nowMs);
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + SCAN_INTERVAL_MS;
    this.observeLeaders();
    for (const group of this.#leaders.keys())
      if (this.#deps.isStopped(group) || this.#deps.isCutOffFrom(group)) this.#scanDueMs = 0;
    if (nowMs >= this.#scanDueMs) this.#scan(nowMs);
  }

  #retryDueCalls(nowMs: MonotonicMs): void {
    for (const call of this.#waiting) {
      if (call.state.kind === "waiting" && call.state.untilMs <= nowMs) this.#attempt(call);
    }
  }

  /** Makes a scan due if a group with recent calls has another leader. Call it after a peer has reported its groups. */
  observeLeaders(): void {
    for (const group of this.#leaders.keys()) this.#observeLeader(group);
  }

  /** Returns a group's leader, and makes a scan due if the leader has changed. */
  #observeLeader(group: GroupId): NodeId | 0 {
    const leader = this.leaderOf(group);
    if (leader !== (this.#leaders.get(group) ?? leader)) this.#scanDueMs = 0;
    this.#leaders.set(group, leader);
    return leader;
  }

  /** Visits every call. While calls get their replies in time, this happens about once per request timeout. */
  #scan(nowMs: MonotonicMs): void {
    this.#scanDueMs = Number.POSITIVE_INFINITY;
    this.#leaders.clear();
    for (const call of this.#calls.values()) {
      this.#scanDueMs = Math.min(this.#scanDueMs, call.deadlineMs);
      if (!this.#leaders.has(call.group)) this.#observeLeader(call.group);
      if (call.deadlineMs <= nowMs && !this.#isTransferring(call)) this.#expire(call);
      else if (this.#deps.isStopped(call.group)) this.#end(call, whyStopped(call.group));
      else if (this.#isCutOff(call)) this.#end(call, CUT_OFF, "no-quorum");
      else if (this.#isAtFormerLeader(call)) this.#retryLater(call);
    }
    for (const call of this.#abandoned.values()) {
      if (call.untilMs <= nowMs) this.#abandoned.delete(call.serial);
      else this.#scanDueMs = Math.min(this.#scanDueMs, call.untilMs);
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

  /** Handles a closed connection: calls forwarded to the peer are retried, and its forwarded requests are cancelled. */
  peerDown(peer: NodeId): void {
    for (const call of this.#calls.values()) {
      if (call.state.kind === "forwarded" && call.state.node === peer) this.#retryLater(call);
    }
    this.forwarded.peerDown(peer);
  }

  /** Retries all waiting calls immediately, because there may be a new leader. */
  leaderChanged(): void {
    this.observeLeaders();
    for (const call of this.#waiting) call.state = { kind: "waiting", untilMs: 0 };
  }

  /**
   * Retries forwarded long polls without a wait time. The request id is unchanged, so the retry gets any messages that
   * were granted meanwhile.
   */
  endPolls(): void {
    for (const call of this.#calls.values()) {
      const isPoll = ["receive", "result", "results"].includes(call.request.kind);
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
    const isCurrent = this.#deps.isMetadataCurrent();
    for (const call of calls) {
      if (this.#calls.get(call.serial) !== call) continue;
      if (isCurrent || isUndo(call.request)) this.#attempt(call);
      else this.#complete(call, METADATA_BEHIND);
    }
  }

  #attempt(call: Call): void {
    const leader = this.#observeLeader(call.group);
    if (this.#deps.mustWait(call.request)) {
      this.#retryLater(call);
      return;
    }
    const replica = this.#deps.replica(call.group);
    if (replica?.isLeader === true) {
      const request = this.#withCurrentTimes(call);
      const ticket: Ticket = {
        reply: (reply) => this.#complete(call, reply),
        cancelled: false,
        origin: 0,
        receive: 0,
      };
      this.#waiting.delete(call);
      call.state = { kind: "local", ticket };
      if (!this.#deps.stager.take(call.group, ticket, request)) replica.submit(ticket, request);
      return;
    }
    if (leader !== 0 && leader !== this.#deps.id) {
      const request = this.#withCurrentTimes(call);
      const feature = request.kind === "inspect" ? featureFor(request.query) : undefined;
      if (feature !== undefined && !this.#deps.features.understands(leader, feature)) {
        if (this.#deps.features.hasReported(leader)) this.#complete(call, UNSUPPORTED);
        else this.#retryLater(call);
        return;
      }
      const frame = controlFrame({
        kind: "request",
        serial: call.serial,
        group: call.group,
        precondition: "precondition" in request ? request.precondition : undefined,
        callId: request.caller?.callId,
        request: encodeRequest(request),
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

  /** Returns true if a call may be waiting for a slow link. A timeout would make the caller send its data again. */
  #isTransferring({ request, state, deadlineMs }: Call): boolean {
    const { links } = this.#deps;
    if (!links.isBusy || state.kind === "waiting") return false;
    if (this.#nowMs > deadlineMs + TRANSFER_MS_MAX) return false;
    if (request.kind === "command") return request.command.length > URGENT_BYTES_MAX;
    return (
      request.kind === "receive" &&
      state.kind === "forwarded" &&
      links.isReceiving(state.node, isReplyFrame)
    );
  }

  /** An undo has no client that could retry it at another node, so it keeps waiting. */
  #isCutOff({ group, request, deadlineMs }: Call): boolean {
    if (!this.#deps.isCutOffFrom(group) || isUndo(request)) return false;
    const startedMs = deadlineMs - this.#timeoutMs - ("waitMs" in request ? request.waitMs : 0);
    return group !== METADATA_GROUP || this.#nowMs - startedMs >= CUT_OFF_WAIT_MS;
  }

  #withCurrentTimes(call: Call): TracedRequest {
    const { request } = call;
    if (request.kind === "command" && request.agesAtMs !== undefined) {
      const elapsedMs = Math.floor(this.#nowMs - request.agesAtMs);
      if (elapsedMs > 0)
        return { ...request, command: withOlderFollowUps(request.command, elapsedMs) };
    }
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
    this.#deps.completed(reply);
    if (reply.kind === "granted" && hasDeadLetters(reply.grant)) this.#deferGrant(call, reply);
    else call.done(call.mayHaveExecuted ? asUncertain(reply) : reply);
  }

  #deferGrant({ serial, group, done }: Call, reply: Granted): void {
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

  #expire(call: Call): void {
    const seconds = Math.round(this.#timeoutMs / 100) / 10;
    const voters = call.group === 0 ? "the nodes" : `the replicas of group ${call.group}`;
    this.#end(
      call,
      `no leader responded within ${seconds} s: an election is in progress or a majority of ${voters} is down; retry the request`,
      "no-quorum",
    );
  }

  #end(call: Call, why: string, reason?: FailureReason): void {
    this.#abandon(call, this.#nowMs + this.#timeoutMs);
    const reply = failure("UNAVAILABLE", why, reason);
    this.#deps.completed(reply);
    call.done(reply);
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
