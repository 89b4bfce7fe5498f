/**
 * The steps shared by all calls on a queue: resolving the queue's name to its id and Raft group, proposing commands,
 * and converting rejections to errors.
 */
import { KQueueyError } from "@kqueuey/contract";
import type {
  GrantedOutcome,
  Outcome,
  QueueAttributes,
  RejectionReason,
  RequestId,
} from "@kqueuey/queue";
import { COMMAND, isKeyHash } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import type { CallEngine } from "./call-engine.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import {
  AppliedToDeletedQueueError,
  callEngine,
  queueNotFound,
  rejectionError,
  unexpectedReply,
} from "./engine-call.ts";
import { CATALOGUE, QueueDirectory, type QueueLocation } from "./queue-directory.ts";
import { isFirstTryAt, RequestIds } from "./request-ids.ts";

/** The outcome of a command other than a receive. */
export type CommandOutcome = Exclude<Outcome, GrantedOutcome>;
type Done = Exclude<CommandOutcome, { kind: "rejected" }>;

/** The command was not proposed, because the queue's attributes differ from those that it was validated against. */
export interface PreconditionFailed {
  readonly kind: "precondition-failed";
  readonly attributes: QueueAttributes;
}

/** A queue's Raft group, and its name for error messages. */
interface Target {
  readonly group: QueueLocation["group"];
  readonly queue: string;
}

/** What message calls use. They also run in edge processes, which have only a part of the engine. */
export type MessageCalls = QueueCalls<CallEngine>;

/** Routes calls to a queue's Raft group, and holds the collaborators that those calls share. */
export class QueueCalls<Engine extends CallEngine = NodeEngine> {
  readonly engine: Engine;
  readonly directory: QueueDirectory;
  readonly secret: ClusterSecret;
  readonly ids: RequestIds;

  constructor(engine: Engine) {
    this.engine = engine;
    this.directory = new QueueDirectory(engine);
    this.secret = new ClusterSecret(engine);
    this.ids = new RequestIds(
      (id) => engine.replica(CATALOGUE)?.machine.isKnownRequestHash(id) === true,
    );
  }

  /** Runs `call` with the queue's location. If the local replica was stale, it asks the leader and retries once. */
  onQueue<T>(
    context: CallContext,
    queue: string,
    call: (location: QueueLocation, context: CallContext) => Promise<T>,
  ): Promise<T> {
    return this.#runOnQueue(context, queue, { call, isForCurrent: false });
  }

  /**
   * Like `onQueue`, for calls that must apply to the current queue. An earlier attempt may have been applied to a queue
   * that was since deleted and recreated. In that case `call` runs again with a new request id, which is derived from
   * the current queue's id so that further retries are still deduplicated.
   */
  onCurrentQueue<T>(
    context: CallContext,
    queue: string,
    call: (location: QueueLocation, context: CallContext) => Promise<T>,
  ): Promise<T> {
    return this.#runOnQueue(context, queue, { call, isForCurrent: true });
  }

  /** Implements both variants with a single async function, because every message takes this path. */
  async #runOnQueue<T>(
    caller: CallContext,
    queue: string,
    {
      call,
      isForCurrent,
    }: {
      readonly call: (location: QueueLocation, context: CallContext) => Promise<T>;
      readonly isForCurrent: boolean;
    },
  ): Promise<T> {
    let context = caller;
    let location =
      // The local lookup nearly always succeeds, which avoids an `await` on every call.
      this.directory.findLocal(queue) ?? (await this.directory.findAtLeader(queue, caller.signal));
    for (let isFresh = false; ; ) {
      try {
        return await call(location, context);
      } catch (error) {
        if (isForCurrent && context === caller && error instanceof AppliedToDeletedQueueError) {
          context = { ...caller, requestId: `${caller.requestId}\0${location.queueId}` };
          continue;
        }
        if (isFresh || !KQueueyError.is(error) || error.code !== "QUEUE_NOT_FOUND") throw error;
        const fresh = await this.directory.findAtLeader(queue, caller.signal).catch(ignoreNotFound);
        if (fresh === undefined || fresh.queueId === location.queueId) throw error;
        location = fresh;
        context = caller;
        isFresh = true;
      }
    }
  }

  /**
   * Confirms a location with the leader before reporting an error that depends on it. If the name now refers to another
   * queue, this rejects with QUEUE_NOT_FOUND, which makes `onQueue` retry.
   */
  async confirmLocation(
    context: CallContext,
    queue: string,
    location: QueueLocation,
  ): Promise<void> {
    const { queueId } = await this.directory.findAtLeader(queue, context.signal);
    if (queueId !== location.queueId) throw queueNotFound(queue);
  }

  /** Returns whether the group has applied an earlier attempt of a call. A retry then gets the original result. */
  async isRetry(context: CallContext, { group }: QueueLocation, id: RequestId): Promise<boolean> {
    if (group === CATALOGUE) return this.ids.isRetry(id);
    const mayBeRetry = context.requestId !== undefined && context.isFirstTry !== true;
    if (id.kind !== "hash" || !(mayBeRetry || isKeyHash(id.hash))) return false;
    const request = { kind: "isKnown", hash: id.hash, caller: context.signal } as const;
    const reply = await callEngine(this.engine, group, request);
    if (reply.kind !== "known") throw unexpectedReply(reply);
    return reply.isKnown;
  }

  /** Proposes a command, and throws if the state machine rejects it. */
  async command(context: CallContext, to: Target, command: Uint8Array): Promise<Done> {
    const outcome = await this.#propose(context, to, command);
    if (outcome.kind === "rejected") throw rejectionError(outcome.reason, to.queue);
    return outcome;
  }

  /** Like `command`, but returns undefined if the command is rejected for `reason`, which the caller handles. */
  async commandUnless(
    reason: RejectionReason,
    context: CallContext,
    { command, ...to }: Target & { readonly command: Uint8Array },
  ): Promise<Done | undefined> {
    const outcome = await this.#propose(context, to, command);
    if (outcome.kind !== "rejected") return outcome;
    if (outcome.reason === reason) return undefined;
    throw rejectionError(outcome.reason, to.queue);
  }

  /**
   * Proposes a command only if the queue's attributes still match the precondition that the command was validated
   * against.
   */
  async conditionalCommand(
    context: CallContext,
    { group, queue }: Target,
    conditional: { readonly command: Uint8Array; readonly precondition: number },
  ): Promise<(Done & { readonly wasResent?: true }) | PreconditionFailed> {
    const { command, precondition } = conditional;
    const isFirstTry = isFirstTryAt(group, context);
    const { signal: caller } = context;
    const request = { kind: "command", command, precondition, isFirstTry, caller } as const;
    const reply = await callEngine(this.engine, group, request);
    if (reply.kind === "described") {
      if (reply.view === undefined) throw queueNotFound(queue);
      return { kind: "precondition-failed", attributes: reply.view.attributes };
    }
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind === "rejected") throw rejectionError(reply.outcome.reason, queue);
    return reply.wasResent === true ? { wasResent: true, ...reply.outcome } : reply.outcome;
  }

  async #propose(
    context: CallContext,
    { group }: Target,
    command: Uint8Array,
  ): Promise<CommandOutcome> {
    // A move task is named after the request id that started it, so that id cannot be replaced.
    const isFirstTry = isFirstTryAt(group, context) && command[0] !== COMMAND.startMove;
    const request = { kind: "command", command, isFirstTry, caller: context.signal } as const;
    const reply = await callEngine(this.engine, group, request);
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    return reply.outcome;
  }
}

function ignoreNotFound(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
  throw error;
}
