/**
 * The steps shared by all calls on a queue: resolving the queue's name to its id and Raft group, proposing commands,
 * and converting rejections to errors.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  COMMAND,
  claimedFingerprint,
  commandLevel,
  commandSpec,
  type GrantedOutcome,
  hashAtPartition,
  isKeyHash,
  LEVEL_MAX,
  LEVEL_MIN,
  MOVED_SEQUENCE,
  type Outcome,
  PARTITIONED,
  type QueueAttributes,
  type RejectionReason,
  type RequestId,
  routeOfKey,
} from "@kqueuey/queue";
import type { EngineRequest, NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { CallContext } from "../broker.ts";
import type { CallSignal } from "../call-signal.ts";
import { type CallEngine, servedLevel } from "./call-engine.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import {
  AppliedToDeletedQueueError,
  callEngine,
  ignoreNotFound,
  levelTooLow,
  OutdatedLocationError,
  queueNotFound,
  rejectionError,
  type SuccessReply,
  throwAsPartial,
  unexpectedReply,
} from "./engine-call.ts";
import { type Holder, holdersOf, holdersOnRoute, routeOf } from "./holders.ts";
import { QueueDirectory, type QueueLocation } from "./queue-directory.ts";
import { isFirstTryAt, RequestIds } from "./request-ids.ts";

/** The outcome of a command other than a receive. */
export type CommandOutcome = Exclude<Outcome, GrantedOutcome>;
type Done = Exclude<CommandOutcome, { kind: "rejected" }>;

type SentEach = Extract<SuccessReply, { kind: "sentEach" }>;
type MessageRequest = Extract<EngineRequest, { kind: "command" | "receive" }> & {
  readonly caller: CallSignal;
};

/** How often one call looks its queue up again. Each repeat means that the queue has changed during the call. */
const REFRESHES_MAX = 4;

/** The command was not proposed, because the queue's attributes differ from those that it was validated against. */
export interface PreconditionFailed {
  readonly kind: "precondition-failed";
  readonly attributes: QueueAttributes;
}

/** A send command, and the precondition of the attributes against which it was validated. */
interface ConditionalSend {
  readonly command: Uint8Array;
  readonly precondition: number;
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
  readonly host: Host;
  readonly directory: QueueDirectory;
  readonly secret: ClusterSecret;
  readonly ids: RequestIds;

  constructor(engine: Engine, host: Host) {
    this.host = host;
    this.engine = engine;
    this.directory = new QueueDirectory(engine);
    this.secret = new ClusterSecret(engine);
    this.ids = new RequestIds(
      host,
      (id) => engine.replica(METADATA_GROUP)?.machine.isKnownRequestHash(id) === true,
    );
  }

  /** Runs `call` with the queue's location. If the local replica was stale, it asks the leader and retries. */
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
    // The request id of a retry depends on the earlier release's calls, which the local replica has all applied only
    // after the migration. A lookup at the leader waits for that.
    const isMigrated = (this.engine.replica(METADATA_GROUP)?.machine.level ?? 0) >= LEVEL_MIN;
    let location =
      // The local lookup nearly always succeeds, which avoids an `await` on every call.
      (isMigrated ? this.directory.findLocal(queue) : undefined) ??
      (await this.directory.findAtLeader(queue, caller.signal));
    for (let refreshes = 0; ;) {
      try {
        return await call(location, context);
      } catch (error) {
        if (isForCurrent && context === caller && error instanceof AppliedToDeletedQueueError) {
          context = { ...caller, requestId: `${caller.requestId}\0${location.queueId}` };
          continue;
        }
        const isNotFound = KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND";
        if (!(isNotFound || error instanceof OutdatedLocationError)) throw error;
        if (refreshes === REFRESHES_MAX) throw error;
        const fresh = await this.directory.findAtLeader(queue, caller.signal).catch(ignoreNotFound);
        if (fresh === undefined) throw isNotFound ? error : queueNotFound(queue);
        if (isSameLocation(fresh, location)) throw error;
        location = fresh;
        context = caller;
        refreshes += 1;
      }
    }
  }

  /**
   * Confirms a location with the leader before reporting an error that depends on it. If the name now refers to another
   * queue, or the partitions have changed, this rejects with an error that makes `onQueue` retry.
   */
  async confirmLocation(
    context: CallContext,
    queue: string,
    location: QueueLocation,
  ): Promise<void> {
    const fresh = await this.directory.findAtLeader(queue, context.signal);
    if (fresh.queueId !== location.queueId) throw queueNotFound(queue);
    if (!isSameLocation(fresh, location)) throw new OutdatedLocationError(queue);
  }

  /** Confirms that a location lists every partition with messages, before a call that goes to each of them. */
  async confirmPartitions(
    context: CallContext,
    queue: string,
    location: QueueLocation,
  ): Promise<void> {
    if (location.partitions === undefined) {
      const view = await this.directory.viewAtLeader(location, context.signal);
      if (view?.isSealed !== true) return;
    }
    await this.confirmLocation(context, queue, location);
  }

  /** Returns whether the group has applied an earlier attempt of a call. A retry then gets the original result. */
  async isRetry(
    context: CallContext,
    location: QueueLocation,
    id: RequestId,
    hasSlots = false,
  ): Promise<boolean> {
    if (location.group === METADATA_GROUP) return this.ids.isRetry(id);
    const mayBeRetry = context.requestId !== undefined && context.isFirstTry !== true;
    if (id.kind !== "hash" || !(mayBeRetry || isKeyHash(id.hash))) return false;
    const mayHaveRoutingKey =
      hasSlots || location.partitions?.some(({ isByGroup }) => isByGroup) === true;
    const holders = mayHaveRoutingKey
      ? holdersOf(location)
      : this.#mayKnow(context, location, id.hash);
    const answers = holders.map(({ group, queueId }) =>
      this.isRecorded(context, group, hashAtPartition(id.hash, location.queueId, queueId)),
    );
    return (await Promise.all(answers)).includes(true);
  }

  /** Returns whether the leader of a group has a record under the hash of a request id or of a mark. */
  async isRecorded({ signal }: CallContext, group: GroupId, hash: Uint8Array): Promise<boolean> {
    const reply = await callEngine(this.engine, group, { kind: "isKnown", hash, caller: signal });
    if (reply.kind !== "known") throw unexpectedReply(reply);
    return reply.isKnown;
  }

  /** Returns the partitions to which a send with this request id hash can have gone. */
  #mayKnow(context: CallContext, location: QueueLocation, hash: Uint8Array): readonly Holder[] {
    const attributes = this.directory.localAttributes(location);
    if (attributes === undefined || attributes.fifo !== undefined) return holdersOf(location);
    return holdersOnRoute(location, isKeyHash(hash) ? routeOfKey(hash) : (routeOf(context) ?? 0));
  }

  /**
   * Makes a send, a receive or a change of a slot. If the queue has been partitioned without this node knowing yet, its
   * former location turns the call away, and the same command goes on to the partitions.
   */
  callMessages(
    context: CallContext,
    group: GroupId,
    request: MessageRequest,
  ): Promise<SuccessReply> {
    if (request.kind === "command" && !this.#knowsLevelOf(request.command)) {
      return this.#requireLevelOf(context, request.command).then(() =>
        this.callMessages(context, group, request),
      );
    }
    if (group === PARTITIONED) return this.#callPartitions(context, request);
    return callEngine(this.engine, group, request, this.host).then((reply) => {
      if (!wasTurnedAway(reply)) return reply;
      const isPartial = reply.kind === "outcome" && reply.outcome.kind === "sent";
      if (!isPartial) return this.#callPartitions(context, request);
      // The former location now knows the request id, and must not take it for that of another caller.
      return this.#callPartitions(context, { ...request, isFirstTry: false }).catch(throwAsPartial);
    });
  }

  #callPartitions(context: CallContext, request: MessageRequest): Promise<SuccessReply> {
    const route = routeOf(context);
    const isFirst = context.isFirstTry === true || context.isFirstReceive === true;
    const mayBeRetry = route !== undefined && !isFirst;
    return callEngine(this.engine, PARTITIONED, { route, mayBeRetry, ...request }, this.host);
  }

  /** Proposes a command, and throws if the state machine rejects it. */
  async command(context: CallContext, to: Target, command: Uint8Array): Promise<Done> {
    const outcome = await this.propose(context, to, command);
    if (outcome.kind === "rejected") throw rejectionError(outcome.reason, to.queue);
    return outcome;
  }

  /** Like `command`, but returns undefined if the command is rejected for `reason`, which the caller handles. */
  async commandUnless(
    reason: RejectionReason,
    context: CallContext,
    { command, ...to }: Target & { readonly command: Uint8Array },
  ): Promise<Done | undefined> {
    const outcome = await this.propose(context, to, command);
    if (outcome.kind !== "rejected") return outcome;
    if (outcome.reason === reason) return undefined;
    throw rejectionError(outcome.reason, to.queue);
  }

  /**
   * Proposes a send only if the queue's attributes still match the precondition that it was validated against.
   */
  async conditionalCommand(
    context: CallContext,
    { group, queue }: Target,
    conditional: ConditionalSend,
  ): Promise<(Done & { readonly wasResent?: true }) | SentEach | PreconditionFailed> {
    const { command, precondition } = conditional;
    const isFirstTry = isFirstTryAt(group, context);
    const { signal: caller, isRetry } = context;
    const request = {
      kind: "command",
      command,
      precondition,
      isFirstTry,
      isRetry,
      caller,
    } as const;
    const reply = await this.callMessages(context, group, request);
    if (reply.kind === "sentEach") return reply;
    if (reply.kind === "described") {
      if (reply.view === undefined) throw queueNotFound(queue);
      return { kind: "precondition-failed", attributes: reply.view.attributes };
    }
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind === "rejected") throw rejectionError(reply.outcome.reason, queue);
    return reply.wasResent === true ? { wasResent: true, ...reply.outcome } : reply.outcome;
  }

  /** Proposes a command and returns its outcome, which may be a rejection. */
  async propose(
    context: CallContext,
    { group, mustNotWait }: Target & Pick<MessageRequest, "mustNotWait">,
    command: Uint8Array,
  ): Promise<CommandOutcome> {
    if (!this.#knowsLevelOf(command)) await this.#requireLevelOf(context, command);
    // A move task is named after the request id that started it, so that id cannot be replaced.
    const isFirstTry = isFirstTryAt(group, context) && command[0] !== COMMAND.startMove;
    const { signal: caller, isRetry } = context;
    const request = { kind: "command", command, isFirstTry, isRetry, mustNotWait, caller } as const;
    const reply = await callEngine(this.engine, group, request, this.host);
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    return reply.outcome;
  }

  /** Returns true if this node knows that every member can read the command. */
  #knowsLevelOf(command: Uint8Array): boolean {
    const level = servedLevel(this.engine);
    return level === LEVEL_MAX || commandLevel(commandSpec(command), command) <= level;
  }

  /** The level may have been raised through another node just now, so this node catches up before it refuses. */
  async #requireLevelOf({ signal }: CallContext, command: Uint8Array): Promise<void> {
    await callEngine(this.engine, METADATA_GROUP, { kind: "catchUp", caller: signal });
    if (!this.#knowsLevelOf(command)) throw levelTooLow("this call");
  }
}

function isSameLocation(one: QueueLocation, other: QueueLocation): boolean {
  return one.queueId === other.queueId && (one.placement ?? 1) === (other.placement ?? 1);
}

/** Returns true if a sealed partition has turned away a call, or some messages of a send. */
function wasTurnedAway(reply: SuccessReply): boolean {
  if (reply.kind !== "outcome") return false;
  const { outcome } = reply;
  if (outcome.kind === "rejected") return outcome.reason === "moved";
  if (claimedFingerprint(outcome) !== undefined) return true;
  return outcome.kind === "sent" && outcome.sequences?.includes(MOVED_SEQUENCE) === true;
}
