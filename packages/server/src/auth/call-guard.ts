/** The checks around every broker call on one queue or topic: authorization, the rate limit and the audit log. */
import type { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import { OPERATIONS, type Permission } from "../broker/operations.ts";
import { auditAccess, auditChange } from "./audit/call-audit.ts";
import { type Authorizer, withCurrentPrincipal } from "./authorizer.ts";
import { authorizeTarget } from "./move-authorization.ts";
import { mayActAsSender } from "./own-messages.ts";

/** The broker calls whose argument after the context is a string, which the guard takes for a queue or topic name. */
type CallWithName = {
  [Name in keyof Broker]: Parameters<Broker[Name]>[1] extends string ? Name : never;
}[keyof Broker];

/** The broker calls that are always about one queue. For `getQueueHistory`, an empty name stands for all queues. */
export type QueueCall = Exclude<CallWithName, "getQueueHistory">;

type Call<Rest extends unknown[], T> = (
  context: CallContext,
  queue: string,
  ...rest: Rest
) => Promise<T>;

/** What a call does besides acting on its queue. Each function gets the arguments that follow the queue. */
interface CallEffects<Rest extends unknown[], T> {
  /** The queues to which the cluster later moves messages because of the call. */
  readonly movesTo?: (...rest: Rest) => readonly (string | undefined)[];
  /** The queues to which the call sends new messages, now or later. It gets the call's own queue first. */
  readonly sendsTo?: (queue: string, ...rest: Rest) => Iterable<string>;
  /** The topics to which the call publishes. */
  readonly publishesTo?: (...rest: Rest) => Iterable<string>;
  /** Whether the right `send` is enough, because the wrapped call then checks who has sent the message. */
  readonly checksSender?: (...rest: Rest) => boolean;
  /** Set if the wrapped call decides about a caller who lacks the operation's right. A policy's Deny still applies. */
  readonly checksLesserRights?: true;
  /** The bytes that the call counts against the rate limit. */
  readonly sizeOf?: (...rest: Rest) => number;
  /** The leases that the call has ended or renewed. It gets the first of those arguments, and the result. */
  readonly leasesOf?: (entries: Rest[0], result: T) => Iterable<string>;
  /** Set if the wrapped call charges the rate limit itself, because it has to look up its size. */
  readonly chargesItself?: true;
  /** The name of the schedule or subscription that the call changes, for the audit log. */
  readonly partOf?: (...rest: Rest) => string;
}

/** Wraps one broker method with the checks. */
export type GuardCall = <Rest extends unknown[], T>(
  name: keyof Broker,
  call: Call<Rest, T>,
  effects?: NoInfer<CallEffects<Rest, T>>,
) => Call<Rest, T>;

/**
 * The requests that a list call has already charged to the rate limit. One SQS request may list queues many times and
 * then start a move task, all with the same context, and it counts as one call.
 */
export type ChargedRequests = WeakSet<CallContext>;

/** The audit log gets the result of `partOf` before the broker has validated it, so the name is cut to this length. */
const AUDITED_NAME_LENGTH_MAX = 80;

/** The permissions whose every use is audited. */
const AUDITED: readonly Permission[] = ["manage", "manage-topics", "subscribe"];
/** The audited calls that read or delete messages without a delivery. Searches and cancellations audit themselves. */
const ACCESSES: readonly (keyof Broker)[] = [
  "peekMessages",
  "explainMessage",
  "listChildren",
  "exportMessages",
  "removeMessages",
];

/** Creates the function that wraps broker methods with the checks of `authorizer`. */
export function createCallGuard(authorizer: Authorizer, charged: ChargedRequests): GuardCall {
  return (name, call, effects = {}) => {
    const { movesTo, sendsTo, publishesTo, sizeOf, leasesOf, chargesItself, partOf } = effects;
    const required = OPERATIONS[name].needs;
    const isCharged = required !== "see" && chargesItself !== true;
    const isChange = AUDITED.includes(required);
    const isAudited = isChange || ACCESSES.includes(name);
    const checked: typeof call = (context, queue, ...rest) => {
      let rejection = authorizer.authorize(context, name, queue);
      if (
        rejection !== undefined &&
        effects.checksSender?.(...rest) === true &&
        mayActAsSender(authorizer, context, name, queue)
      )
        rejection = undefined;
      if (rejection?.code === "ACCESS_DENIED" && effects.checksLesserRights === true)
        rejection = authorizer.findDenial(context, name, queue);
      if (movesTo !== undefined) {
        for (const other of movesTo(...rest)) {
          if (other !== undefined) rejection ??= authorizeTarget(authorizer, context, other);
        }
      }
      if (sendsTo !== undefined) {
        for (const other of sendsTo(queue, ...rest)) {
          rejection ??= authorizer.authorize(context, "send", other);
        }
      }
      if (publishesTo !== undefined) {
        for (const topic of publishesTo(...rest))
          rejection ??= authorizer.authorize(context, "publish", topic);
      }
      const on =
        partOf === undefined
          ? queue
          : `${queue}/${partOf(...rest).slice(0, AUDITED_NAME_LENGTH_MAX)}`;
      if (rejection !== undefined) {
        authorizer.recordAudit(context, name, on, rejection);
        return Promise.reject(rejection);
      }
      if (isCharged && !(name === "startMoveTask" && charged.has(context))) {
        const throttled = authorizer.consumeRateLimit(context, sizeOf?.(...rest) ?? 0, name);
        if (throttled !== undefined) return Promise.reject(throttled);
      }
      const done = call(context, queue, ...rest);
      if (leasesOf !== undefined && authorizer.isRateLimited(context.principal)) {
        return done.then((result) => {
          authorizer.creditLeases(context.principal, leasesOf(rest[0], result));
          return result;
        });
      }
      if (isAudited) {
        const audited = { context, what: name, on };
        const record = (error?: unknown): void =>
          isChange
            ? auditChange(authorizer, audited, rest[0], error)
            : auditAccess(authorizer, audited, error);
        done.then(() => record(), record);
      }
      return done;
    };
    return (context, queue, ...rest) => {
      const { pending } = authorizer;
      if (pending === undefined) return checked(context, queue, ...rest);
      return pending.then(() => checked(withCurrentPrincipal(context), queue, ...rest));
    };
  };
}

/**
 * Authorizes a call again after it has waited, and audits a rejection. During a long poll, the key may be revoked, its
 * secret may expire or the queue's policy may change.
 */
export function authorizeAgain(
  authorizer: Authorizer,
  context: CallContext,
  name: QueueCall,
  queue: string,
): KQueueyError | undefined {
  const current = withCurrentPrincipal(context);
  const rejection = authorizer.authorize(current, name, queue);
  if (rejection !== undefined) authorizer.recordAudit(current, name, queue, rejection);
  return rejection;
}
