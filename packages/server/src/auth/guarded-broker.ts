/**
 * Wraps the broker with authorization, rate limits, queue quotas and auditing. All APIs call the broker through this
 * wrapper, so it is the only place where broker calls are checked against the caller's rights.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext, NewMessage } from "../broker/broker.ts";
import { CreateQueueSerializer, checkQueueQuota, type QueueQuota } from "./limits/queue-quota.ts";
import { CALL_PERMISSIONS } from "./required-permissions.ts";
import { listVisibleQueueStats } from "./visible-queue-stats.ts";

/** The access control decisions that the wrapper needs. */
export interface Authorizer {
  /** Set while the node has not yet caught up with its cluster. Calls wait for it before they are authorized. */
  readonly pending: Promise<void> | undefined;
  /** Returns the error if the caller may not make the call, and undefined if it may. */
  authorize(context: CallContext, call: keyof Broker, queue?: string): KQueueyError | undefined;
  /** Charges one call and `bytes` of messages to the caller's rate limits. Returns THROTTLED if a limit is exceeded. */
  consumeRateLimit(context: CallContext, bytes: number): KQueueyError | undefined;
  /** Records the outcome of an administrative call, or a rejection, in the audit log. */
  recordAudit(
    context: CallContext,
    what: keyof Broker,
    on: string | undefined,
    error?: unknown,
  ): void;
  /** Returns a predicate for the queues that the caller may see, or undefined if it may see all. */
  visibilityFilter(context: CallContext): ((queue: string) => boolean) | undefined;
  /** The caller's queue quota, or undefined if it has none. */
  queueQuotaOf(context: CallContext): QueueQuota | undefined;
}

type QueueCall = Exclude<keyof Broker, "listQueues" | "listQueueStats" | "clusterStatus">;

type Call<Rest extends unknown[], T> = (
  context: CallContext,
  queue: string,
  ...rest: Rest
) => Promise<T>;

/**
 * Wraps one broker method with the checks. `targetsOf` returns the other queues that the call causes messages to be
 * sent to.
 */
type GuardCall = <Rest extends unknown[], T>(
  name: QueueCall,
  call: Call<Rest, T>,
  targetsOf?: ((...rest: Rest) => TargetQueues) | undefined,
  /** The message bytes that the call counts against the rate limit. */
  sizeOf?: (...rest: Rest) => number,
) => Call<Rest, T>;

function createCallGuard(authorizer: Authorizer): GuardCall {
  return (name, call, targetsOf, sizeOf) => {
    const required = CALL_PERMISSIONS[name];
    const checked: typeof call = (context, queue, ...rest) => {
      let rejection = authorizer.authorize(context, name, queue);
      if (targetsOf !== undefined) {
        for (const other of targetsOf(...rest)) {
          if (other !== undefined) rejection ??= authorizeTarget(authorizer, context, other);
        }
      }
      if (rejection !== undefined) {
        authorizer.recordAudit(context, name, queue, rejection);
        return Promise.reject(rejection);
      }
      if (required !== "see") {
        const throttled = authorizer.consumeRateLimit(context, sizeOf?.(...rest) ?? 0);
        if (throttled !== undefined) return Promise.reject(throttled);
      }
      const done = call(context, queue, ...rest);
      if (required === "manage") {
        done.then(
          () => authorizer.recordAudit(context, name, queue),
          (error: unknown) => authorizer.recordAudit(context, name, queue, error),
        );
      }
      return done;
    };
    return (context, queue, ...rest) => {
      const { pending } = authorizer;
      if (pending === undefined) return checked(context, queue, ...rest);
      return pending.then(() => checked(context, queue, ...rest));
    };
  };
}

/** Returns a broker that checks every call with `authorizer`. */
export function guardBroker(broker: Broker, authorizer: Authorizer): Broker {
  const guarded = createCallGuard(authorizer);
  return {
    createQueue: guarded("createQueue", createWithinQuota(broker, authorizer), ({ attributes }) => [
      attributes.deadLetter?.queue,
    ]),
    describeQueue: guarded("describeQueue", (...args) => broker.describeQueue(...args)),
    listQueues: async (context, options) => {
      const sees = await visibilityFilterFor(authorizer, context, "listQueues");
      if (sees === undefined) return broker.listQueues(context, options);
      return listVisibleQueues(broker, context, { ...options, sees });
    },
    setQueueAttributes: guarded(
      "setQueueAttributes",
      (...args) => broker.setQueueAttributes(...args),
      ({ attributes }) => [attributes.deadLetter?.queue],
    ),
    replaceText: guarded("replaceText", (...args) => broker.replaceText(...args)),
    deleteQueue: guarded("deleteQueue", (...args) => broker.deleteQueue(...args)),
    purgeQueue: guarded("purgeQueue", (...args) => broker.purgeQueue(...args)),
    pauseQueue: guarded("pauseQueue", (...args) => broker.pauseQueue(...args)),
    peekMessages: guarded("peekMessages", async (context, queue, query) => {
      const page = await broker.peekMessages(context, queue, query);
      // A peek at dead letters returns messages from the dead-letter queue. That queue's name is known only now, so it
      // is authorized after the call.
      const rejection = authorizer.authorize(context, "peekMessages", page.queue);
      if (rejection === undefined) return page;
      authorizer.recordAudit(context, "peekMessages", page.queue, rejection);
      throw rejection;
    }),
    explainMessage: guarded("explainMessage", (...args) => broker.explainMessage(...args)),
    listQueueStats: async (context, query) => {
      const sees = await visibilityFilterFor(authorizer, context, "listQueueStats");
      if (sees === undefined) return broker.listQueueStats(context, query);
      return listVisibleQueueStats(broker, context, { ...query, sees });
    },
    startMoveTask: guarded(
      "startMoveTask",
      (...args) => broker.startMoveTask(...args),
      ({ destination }) => [destination],
    ),
    listMoveTasks: guarded("listMoveTasks", (...args) => broker.listMoveTasks(...args)),
    cancelMoveTask: guarded("cancelMoveTask", (...args) => broker.cancelMoveTask(...args)),
    send: guarded("send", (...args) => broker.send(...args), undefined, bytesOf),
    sendPacked: guarded(
      "sendPacked",
      (...args) => broker.sendPacked(...args),
      undefined,
      ({ bytes }) => bytes.length,
    ),
    receive: guarded("receive", (...args) => broker.receive(...args)),
    tombstone: guarded("tombstone", (...args) => broker.tombstone(...args)),
    tombstoneRuns: guarded("tombstoneRuns", (...args) => broker.tombstoneRuns(...args)),
    extend: guarded("extend", (...args) => broker.extend(...args)),
    release: guarded("release", (...args) => broker.release(...args)),
    clusterStatus: async (context) => {
      authorizeOrThrow(authorizer, context, "clusterStatus");
      const status = await broker.clusterStatus(context);
      const sees = authorizer.visibilityFilter(context);
      if (sees === undefined) return status;
      const pausedQueues = status.pausedQueues.filter(sees);
      return { ...status, pausedQueues, lastBackup: undefined };
    },
  };
}

/** Wraps `createQueue` with the caller's queue quota. */
function createWithinQuota(broker: Broker, authorizer: Authorizer): Broker["createQueue"] {
  const serializer = new CreateQueueSerializer();
  return (context, queue, options) => {
    const quota = authorizer.queueQuotaOf(context);
    if (quota === undefined) return broker.createQueue(context, queue, options);
    return serializer.run(quota.id, async () => {
      await checkQueueQuota(broker, context, { quota, queue });
      return broker.createQueue(context, queue, options);
    });
  };
}

async function visibilityFilterFor(
  authorizer: Authorizer,
  context: CallContext,
  name: "listQueues" | "listQueueStats",
): Promise<ReturnType<Authorizer["visibilityFilter"]>> {
  await authorizer.pending;
  authorizeOrThrow(authorizer, context, name);
  return authorizer.visibilityFilter(context);
}

/** Authorizes a call that is not about one queue. Audits and throws the rejection. */
function authorizeOrThrow(
  authorizer: Authorizer,
  context: CallContext,
  name: Exclude<keyof Broker, QueueCall>,
): void {
  const rejection = authorizer.authorize(context, name);
  if (rejection === undefined) return;
  authorizer.recordAudit(context, name, undefined, rejection);
  throw rejection;
}

function bytesOf(messages: readonly NewMessage[]): number {
  return messages.reduce((sum, { body }) => sum + body.length, 0);
}

type TargetQueues = readonly (string | undefined)[];

/**
 * Authorizes making `queue` a dead-letter queue or the destination of a move task. Either the right `send` or the right
 * `manage` on `queue` is enough, because a queue's manager decides what goes into it.
 */
function authorizeTarget(
  authorizer: Authorizer,
  context: CallContext,
  queue: string,
): KQueueyError | undefined {
  const rejection = authorizer.authorize(context, "send", queue);
  if (
    rejection === undefined ||
    authorizer.authorize(context, "setQueueAttributes", queue) === undefined
  ) {
    return undefined;
  }
  return rejection;
}

/** The number of names fetched per step while filtering the queue list. */
const SCAN_PAGE_SIZE = 1_000;

/** Like `listQueues`, but omits the queues that the caller may not see and still fills the page. */
async function listVisibleQueues(
  broker: Broker,
  context: CallContext,
  options: Parameters<Broker["listQueues"]>[1] & { readonly sees: (queue: string) => boolean },
): Promise<readonly string[]> {
  const { prefix, limit, sees } = options;
  const visible: string[] = [];
  let { after } = options;
  while (visible.length < limit) {
    const names = await broker.listQueues(context, { prefix, after, limit: SCAN_PAGE_SIZE });
    for (const name of names) if (sees(name)) visible.push(name);
    const last = names.at(-1);
    if (last === undefined || names.length < SCAN_PAGE_SIZE) break;
    after = last;
  }
  return visible.slice(0, limit);
}
