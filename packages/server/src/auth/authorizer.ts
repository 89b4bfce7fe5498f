/** The interface between the guarded broker, which applies access control, and `AccessControl`, which decides. */
import type { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext, KeyScope } from "../broker/broker.ts";
import type { Action } from "../config/rights-syntax.ts";
import type { Host } from "../host/host-port.ts";
import type { AuditLog } from "./audit/audit-log.ts";
import type { QueueQuota } from "./limits/queue-quota.ts";

/** The access control decisions that `guardBroker` needs. */
export interface Authorizer {
  readonly host: Host;
  readonly audit: Pick<AuditLog, "recordAction" | "recordAccess">;
  /** Set while the node has not yet caught up with its cluster. Calls wait for it before they are authorized. */
  readonly pending: Promise<void> | undefined;
  /** Returns the error if the caller may not make the call, and undefined if it may. `name` is its queue or topic. */
  authorize(context: CallContext, call: keyof Broker, name?: string): KQueueyError | undefined;
  /** Returns the error if the policy of the queue or topic denies the call, whatever the caller's rights are. */
  findDenial(context: CallContext, call: keyof Broker, name: string): KQueueyError | undefined;
  /** Whether the queue's policy allows the topic to send to it. */
  policyAllowsCopies(queue: string, topic: string): boolean;
  /** Whether the caller has the right on the queue or topic `name`, regardless of its policy. */
  hasRight(context: CallContext, action: Action, name: string): boolean;
  /** Whether the caller has the right `inspect` and no right to change anything. */
  inspectsOnly(context: CallContext): boolean;
  /** Summarises the caller's rights. Returns undefined if its access key no longer exists. */
  scopeOf(context: CallContext): KeyScope | undefined;
  /** Whether the caller has a right that is not limited to some queues. */
  hasClusterWideRight(context: CallContext): boolean;
  /** Returns LIMIT_REACHED if a move task for the queue would exceed the caller's share of running tasks. */
  admitMoveTask(context: CallContext, queue: string): Promise<KQueueyError | undefined>;
  /** Charges one call and `bytes` of messages to the caller's rate limits. Returns THROTTLED if a limit is exceeded. */
  consumeRateLimit(
    context: CallContext,
    bytes: number,
    call?: keyof Broker,
  ): KQueueyError | undefined;
  /** Whether the caller's access key has a limit on calls or bytes per second. */
  isRateLimited(principal: string): boolean;
  /** Refills the lease allowance of a rate-limited caller for the leases on which its call has taken effect. */
  creditLeases(principal: string, leases: Iterable<string>): void;
  /** Records a rejection in the audit log. */
  recordAudit(
    context: CallContext,
    what: keyof Broker,
    on: string | undefined,
    error: unknown,
  ): void;
  /** Returns a predicate for the queues that the caller may describe, or undefined if nothing can be hidden from it. */
  visibilityFilter(context: CallContext): ((queue: string) => boolean) | undefined;
  /** Returns a predicate for the topics that the caller may describe. */
  topicFilter(context: CallContext): (topic: string) => boolean;
  /** The caller's queue quota, or undefined if it has none. */
  queueQuotaOf(context: CallContext): QueueQuota | undefined;
}

/**
 * Returns the context with which to authorize a call that has waited. Its secret may have expired meanwhile, or a
 * starting node may have learned only now that it was replaced.
 */
export function withCurrentPrincipal(context: CallContext): CallContext {
  const principal = context.currentPrincipal?.() ?? context.principal;
  return principal === context.principal ? context : { ...context, principal };
}
