/**
 * The transport of simulated clients. It retries a call on random nodes with the same request id until it gets a
 * response, and records every call in the history. It passes received messages on only if enough of their lease is
 * left. If no client takes the messages, it undoes the grant (their delivery), so that they become available again.
 */
import { ByteWriter, type GroupId, type NodeId, type Prng } from "@kqueuey/base";
import type { GrantedOutcome, QueueId } from "@kqueuey/queue";
import {
  encodeUndelivered,
  fencingToken,
  NO_REQUEST_ID,
  PARTITIONED,
  sequence,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { isFreshGrant } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import type { EngineEndpoint } from "../cluster/node-process.ts";
import type { ClientResponse, Operation } from "../history/event.ts";
import type { CompletionFacts, History } from "../history/history.ts";
import { responseOf } from "./response.ts";
import { callRouted, routeOf } from "./routed-call.ts";

/** A call that a client wants to make. */
export interface CallSpec {
  readonly client: number;
  readonly operation: Operation;
  readonly request: EngineRequest;
  /** The Raft group that executes the request. The default is group 0. */
  readonly group?: GroupId;
  /** Set for a send, receive or description of a queue that may have partitions. It is the id of the queue. */
  readonly routedTo?: QueueId;
  /** Makes each attempt of a routed call whose request depends on the node. The default is `callRouted`. */
  readonly perform?: typeof callRouted;
  readonly requestKey?: string;
  /** True for a routed call whose caller gives no request id. The node makes one up, so the call cannot be retried. */
  readonly isAnonymous?: boolean;
  /** True for a routed call whose caller states that its first attempt is not a retry. */
  readonly marksFirstTry?: boolean;
  /** The earlier call that this one repeats. */
  readonly repeats?: number;
  /** If set, the client disconnects after this many ms. */
  readonly hangUpAfterMs?: number;
}

/** The result that a client receives at the end of a call. */
export interface CallResult {
  readonly call: number;
  readonly response: ClientResponse;
  /** The engine's full reply, including what the history omits. */
  readonly reply: EngineReply | undefined;
  /** The Raft group that produced the reply, or `PARTITIONED` if several may have contributed to it. */
  readonly group: GroupId;
}

type Done = (result: CallResult) => void;

interface PendingCall {
  readonly spec: CallSpec;
  /** For a routed call, it changes with each reply. */
  group: GroupId;
  readonly call: number;
  readonly done: Done;
  attempts: number;
  attemptAtMs: number;
  isDone: boolean;
  /** Cancels the attempt in flight. */
  withdraw: () => void;
}

/** How long a client waits for a response, beyond a receive's long-poll time, before it retries, in ms. */
const TIMEOUT_MS = { from: 300, to: 3_000 };
const PAUSE_MS = { from: 5, to: 50 };
const ATTEMPTS_MAX = 60;
const NO_NODE_RETRY_MS = 100;

/** Executes client calls against the cluster. */
export class ClientDriver {
  readonly #cluster: SimCluster;
  readonly #history: History;
  readonly #random: Prng;
  /** The number of calls in flight. */
  busy = 0;

  constructor(cluster: SimCluster, history: History, random: Prng) {
    this.#cluster = cluster;
    this.#history = history;
    this.#random = random;
  }

  /** Makes a call and returns its number. `done` is called once, with an unknown outcome if the client disconnects. */
  submit(spec: CallSpec, done: Done): number {
    const { world } = this.#cluster;
    const { group = GROUP } = spec;
    const call = this.#history.invoke(spec.operation, {
      client: spec.client,
      atMs: world.nowMs,
      ...(spec.routedTo === undefined
        ? group !== GROUP && { raftGroup: group }
        : { isRouted: true }),
      ...(spec.requestKey === undefined ? {} : { requestKey: spec.requestKey }),
      ...(spec.repeats === undefined ? {} : { repeats: spec.repeats }),
    });
    this.busy += 1;
    const pending: PendingCall = {
      spec,
      group,
      call,
      done,
      attempts: 0,
      attemptAtMs: 0,
      isDone: false,
      withdraw: () => undefined,
    };
    if (spec.hangUpAfterMs !== undefined) {
      world.schedule(spec.hangUpAfterMs, () => {
        if (pending.isDone) return;
        pending.withdraw();
        this.#end(pending, { response: { kind: "unknown" }, reply: undefined });
      });
    }
    this.#attempt(pending);
    return call;
  }

  #attempt(pending: PendingCall): void {
    const { world } = this.#cluster;
    if (pending.isDone) return;
    const up = this.#cluster.ids.filter((id) => this.#cluster.isUp(id));
    const node = up.length === 0 ? undefined : this.#random.pick(up);
    const engine = node === undefined ? undefined : this.#cluster.engine(node);
    if (node === undefined || engine === undefined) {
      world.schedule(NO_NODE_RETRY_MS, () => this.#attempt(pending));
      return;
    }
    pending.attempts += 1;
    pending.attemptAtMs = world.nowMs;
    const { request } = pending.spec;
    let isCurrent = true;
    const cancel = this.#call(engine, pending, (reply, group) => {
      if (!isCurrent || pending.isDone) {
        this.#onLateReply(node, group, reply);
        return;
      }
      isCurrent = false;
      pending.group = group;
      this.#onReply(pending, node, reply);
    });
    pending.withdraw = () => {
      isCurrent = false;
      cancel();
    };
    const waitMs = "waitMs" in request ? request.waitMs : 0;
    const timeoutMs = waitMs + this.#random.between(TIMEOUT_MS.from, TIMEOUT_MS.to);
    world.schedule(timeoutMs, () => {
      if (!isCurrent || pending.isDone) return;
      pending.withdraw();
      this.#retry(pending);
    });
  }

  /** Starts one attempt, and returns the function that cancels it. */
  #call(
    engine: EngineEndpoint,
    { spec, attempts }: PendingCall,
    done: (reply: EngineReply, group: GroupId) => void,
  ): () => void {
    const { request, routedTo: queueId, group = GROUP, perform = callRouted } = spec;
    if (queueId === undefined) {
      const handle = engine.call(group, request, (reply) => done(reply, group));
      return () => engine.cancel(handle);
    }
    const route = spec.isAnonymous === true ? undefined : routeOf(request, this.#random);
    const isFirstTry = attempts === 1 && spec.marksFirstTry === true && route !== undefined;
    const isOutdated = this.#random.chance(1, 8);
    return perform(
      engine,
      { request, queueId, createdIn: group, isOutdated, route, isFirstTry },
      done,
    );
  }

  /** Undoes a grant that arrives after the client has disconnected or retried elsewhere, for example after a pause. */
  #onLateReply(node: NodeId, group: GroupId, reply: EngineReply): void {
    if (reply.kind !== "granted" || reply.grant.count === 0 || reply.grant.replayed) return;
    this.#undoGrant(node, group, reply.grant);
  }

  #onReply(pending: PendingCall, node: NodeId, reply: EngineReply): void {
    // `known` means that a duplicated frame has brought a marked first attempt to the leader twice.
    if (reply.kind === "known" || (reply.kind === "failed" && isTransient(reply.code))) {
      this.#retry(pending);
      return;
    }
    if (reply.kind === "granted" && !this.#isFresh(node, pending.group, reply.grant)) {
      // A replayed grant may already be held by the client of an earlier attempt, so it must not be undone.
      if (!reply.grant.replayed) this.#undoGrant(node, pending.group, reply.grant);
      this.#end(pending, {
        response: { kind: "granted", messages: [] },
        reply: undefined,
        node,
      });
      return;
    }
    // An earlier attempt may have taken effect even though this one was rejected before it reached the log.
    const response = responseOf(reply, pending.attempts > 1);
    // The partitions of a deleted queue cannot tell whether they had stored an earlier attempt, or a part of this one.
    const isForgotten =
      pending.group === PARTITIONED &&
      pending.spec.operation.kind === "send" &&
      response.kind === "rejected" &&
      response.reason === "queue-not-found";
    this.#end(pending, { response: isForgotten ? { kind: "unknown" } : response, reply, node });
  }

  #retry(pending: PendingCall): void {
    const { world } = this.#cluster;
    if (pending.attempts >= ATTEMPTS_MAX || pending.spec.isAnonymous === true) {
      this.#end(pending, { response: { kind: "unknown" }, reply: undefined });
      return;
    }
    const pauseMs = this.#random.between(PAUSE_MS.from, PAUSE_MS.to);
    world.schedule(pauseMs, () => this.#attempt(pending));
  }

  #end(
    pending: PendingCall,
    end: { response: ClientResponse; reply: EngineReply | undefined; node?: NodeId },
  ): void {
    pending.isDone = true;
    this.busy -= 1;
    const leader = this.#cluster.leader(pending.group);
    const clusterTimeMs = leader && this.#cluster.engine(leader)?.clusterNow(pending.group);
    const linkDelayMs = end.node === undefined ? 0 : this.#cluster.network.longestSlowMs(end.node);
    this.#history.complete(pending.call, end.response, {
      atMs: this.#cluster.world.nowMs,
      ...(end.node === undefined ? {} : { node: end.node }),
      ...(clusterTimeMs === undefined ? {} : { clusterTimeMs }),
      ...(end.node === undefined ? {} : { isFromLeader: end.node === leader }),
      ...(end.reply !== undefined && { attemptAtMs: pending.attemptAtMs }),
      ...(pending.spec.routedTo !== undefined &&
        end.reply !== undefined &&
        routingFacts(pending, end.reply)),
      ...(linkDelayMs === 0 ? {} : { linkDelayMs }),
    });
    const { call, group } = pending;
    pending.done({ call, group, response: end.response, reply: end.reply });
  }

  #isFresh(node: NodeId, group: GroupId, grant: GrantedOutcome): boolean {
    return isFreshGrant(grant, this.#cluster.engine(node)?.clusterNow(group));
  }

  #undoGrant(node: NodeId, group: GroupId, grant: GrantedOutcome): void {
    const leases = Array.from({ length: grant.count }, (_, i) => ({
      sequence: sequence(grant.sequences[i] ?? 0),
      token: fencingToken(grant.tokens[i] ?? 0),
    }));
    const writer = new ByteWriter(64 + leases.length * 12);
    encodeUndelivered(writer, { requestId: NO_REQUEST_ID, queueId: grant.queueId, leases });
    const request = { kind: "command", command: writer.take() } as const;
    this.#cluster.engine(node)?.call(group, request, () => undefined);
  }
}

function routingFacts({ group }: PendingCall, reply: EngineReply): Partial<CompletionFacts> {
  return {
    ...(group !== PARTITIONED && { raftGroup: group }),
    ...(reply.kind === "granted" && reply.grant.count > 0 && { partition: reply.grant.queueId }),
  };
}

function isTransient(code: string): boolean {
  return code === "UNAVAILABLE" || code === "THROTTLED";
}
