/** What all calls on a queue have in common: they go where the queue lives, and a refusal is an error of the table. */
import { KQueueyError } from "@kqueuey/contract";
import type { GrantedOutcome, Outcome, QueueAttributes, RejectionReason } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import type { CallContext } from "./broker.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import {
  AppliedToDeletedQueueError,
  callEngine,
  queueNotFound,
  rejectionError,
  unexpectedReply,
} from "./engine-call.ts";
import { CATALOGUE, QueueDirectory, type QueueLocation } from "./queue-directory.ts";
import { RequestIds } from "./request-ids.ts";

/** What became of a command. */
export type CommandOutcome = Exclude<Outcome, GrantedOutcome>;
type Done = Exclude<CommandOutcome, { kind: "refused" }>;

/** Nothing was done: the queue has other attributes than those that the call was judged by. */
export interface Misjudged {
  readonly kind: "misjudged";
  readonly attributes: QueueAttributes;
}

/** A queue's group, and its name for errors. */
interface Target {
  readonly group: QueueLocation["group"];
  readonly queue: string;
}

export class QueueCalls {
  readonly engine: NodeEngine;
  readonly directory: QueueDirectory;
  readonly secret: ClusterSecret;
  readonly ids: RequestIds;

  constructor(engine: NodeEngine) {
    this.engine = engine;
    this.directory = new QueueDirectory(engine);
    this.secret = new ClusterSecret(engine);
    this.ids = new RequestIds((id) => engine.replica(CATALOGUE)?.machine.remembersId(id) === true);
  }

  /** Runs `call` where the queue lives; once more after asking the leader when this node's copy was behind. */
  onQueue<T>(
    context: CallContext,
    queue: string,
    call: (place: QueueLocation, context: CallContext) => Promise<T>,
  ): Promise<T> {
    return this.#where(context, queue, { call, isForPresent: false });
  }

  /**
   * As `onQueue`, for what the present queue of that name is to do though an earlier try of the call found a former one:
   * `call` is then run once more with a context whose request id is this queue's own, equal for all further tries.
   */
  onPresentQueue<T>(
    context: CallContext,
    queue: string,
    call: (place: QueueLocation, context: CallContext) => Promise<T>,
  ): Promise<T> {
    return this.#where(context, queue, { call, isForPresent: true });
  }

  /** One function and one promise for both: this is the way of every message. */
  async #where<T>(
    caller: CallContext,
    queue: string,
    {
      call,
      isForPresent,
    }: {
      readonly call: (place: QueueLocation, context: CallContext) => Promise<T>;
      readonly isForPresent: boolean;
    },
  ): Promise<T> {
    let context = caller;
    let place =
      // Nearly always known here: this comes with every call, and waiting for nothing has its price too.
      this.directory.findLocal(queue) ?? (await this.directory.findAtLeader(queue, caller.signal));
    for (let isFresh = false; ; ) {
      try {
        return await call(place, context);
      } catch (error) {
        if (isForPresent && context === caller && error instanceof AppliedToDeletedQueueError) {
          context = { ...caller, requestId: `${caller.requestId}\0${place.queueId}` };
          continue;
        }
        if (isFresh || !KQueueyError.is(error) || error.code !== "QUEUE_NOT_FOUND") throw error;
        const fresh = await this.directory.findAtLeader(queue, caller.signal);
        if (fresh.queueId === place.queueId) throw error;
        place = fresh;
        context = caller;
        isFresh = true;
      }
    }
  }

  /**
   * For what is wrong only if `place` is right: rejects with QUEUE_NOT_FOUND, which has `onQueue` ask again, when the
   * queue of that name is another one.
   */
  async checkPlace(context: CallContext, queue: string, place: QueueLocation): Promise<void> {
    const { queueId } = await this.directory.findAtLeader(queue, context.signal);
    if (queueId !== place.queueId) throw queueNotFound(queue);
  }

  /** Proposes a command. Rejects when it is refused. */
  async command(context: CallContext, to: Target, command: Uint8Array): Promise<Done> {
    const outcome = await this.#propose(context, to, command);
    if (outcome.kind === "refused") throw rejectionError(outcome.reason, to.queue);
    return outcome;
  }

  /** Proposes a command; undefined when it is refused for `reason`, which is its caller's business. */
  async commandUnless(
    reason: RejectionReason,
    context: CallContext,
    { command, ...to }: Target & { readonly command: Uint8Array },
  ): Promise<Done | undefined> {
    const outcome = await this.#propose(context, to, command);
    if (outcome.kind !== "refused") return outcome;
    if (outcome.reason === reason) return undefined;
    throw rejectionError(outcome.reason, to.queue);
  }

  /** Proposes a command that is right only where the queue has `terms`. */
  async judgedCommand(
    context: CallContext,
    { group, queue }: Target,
    judged: { readonly command: Uint8Array; readonly terms: number },
  ): Promise<Done | Misjudged> {
    const { command, terms } = judged;
    const request = { kind: "command", command, terms, caller: context.signal } as const;
    const reply = await callEngine(this.engine, group, request);
    if (reply.kind === "described") {
      if (reply.view === undefined) throw queueNotFound(queue);
      return { kind: "misjudged", attributes: reply.view.attributes };
    }
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    if (reply.outcome.kind === "refused") throw rejectionError(reply.outcome.reason, queue);
    return reply.outcome;
  }

  async #propose(
    context: CallContext,
    { group }: Target,
    command: Uint8Array,
  ): Promise<CommandOutcome> {
    const request = { kind: "command", command, caller: context.signal } as const;
    const reply = await callEngine(this.engine, group, request);
    if (reply.kind !== "outcome") throw unexpectedReply(reply);
    return reply.outcome;
  }
}
