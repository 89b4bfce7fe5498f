/**
 * The transport of simulated clients. It retries a call on random nodes with the same request id until it gets a
 * response, and records every call in the history. It passes received messages on only if enough of their lease is
 * left. If no client takes the messages, it undoes the grant (their delivery), so that they become available again.
 */
import { ByteWriter, type GroupId, type NodeId, type Prng } from "@kqueuey/base";
import type { GrantedOutcome } from "@kqueuey/queue";
import { encodeUndelivered, fencingToken, NO_REQUEST_ID, sequence } from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { isFreshGrant } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import type { ClientResponse, Operation } from "../history/event.ts";
import type { History } from "../history/history.ts";
import { responseOf } from "./response.ts";

/** A call that a client wants to make. */
export interface CallSpec {
  readonly client: number;
  readonly operation: Operation;
  readonly request: EngineRequest;
  /** The Raft group that executes the request. The default is group 0. */
  readonly group?: GroupId;
  readonly requestKey?: string;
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
}

type Done = (result: CallResult) => void;

interface PendingCall {
  readonly spec: CallSpec;
  readonly group: GroupId;
  readonly call: number;
  readonly done: Done;
  attempts: number;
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
      ...(group === GROUP ? {} : { raftGroup: group }),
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
    const { request } = pending.spec;
    let isCurrent = true;
    const handle = engine.call(pending.group, request, (reply) => {
      if (!isCurrent || pending.isDone) {
        this.#onLateReply(node, pending.group, reply);
        return;
      }
      isCurrent = false;
      this.#onReply(pending, node, reply);
    });
    pending.withdraw = () => {
      isCurrent = false;
      engine.cancel(handle);
    };
    const waitMs = request.kind === "receive" ? request.waitMs : 0;
    const timeoutMs = waitMs + this.#random.between(TIMEOUT_MS.from, TIMEOUT_MS.to);
    world.schedule(timeoutMs, () => {
      if (!isCurrent || pending.isDone) return;
      pending.withdraw();
      this.#retry(pending);
    });
  }

  /** Undoes a grant that arrives after the client has disconnected or retried elsewhere, for example after a pause. */
  #onLateReply(node: NodeId, group: GroupId, reply: EngineReply): void {
    if (reply.kind !== "granted" || reply.grant.count === 0 || reply.grant.replayed) return;
    this.#undoGrant(node, group, reply.grant);
  }

  #onReply(pending: PendingCall, node: NodeId, reply: EngineReply): void {
    if (reply.kind === "failed" && isTransient(reply.code)) {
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
    this.#end(pending, { response, reply, node });
  }

  #retry(pending: PendingCall): void {
    const { world } = this.#cluster;
    if (pending.attempts >= ATTEMPTS_MAX) {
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
      ...(linkDelayMs === 0 ? {} : { linkDelayMs }),
    });
    pending.done({ call: pending.call, response: end.response, reply: end.reply });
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

function isTransient(code: string): boolean {
  return code === "UNAVAILABLE" || code === "THROTTLED";
}
