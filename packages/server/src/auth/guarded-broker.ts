/**
 * Wraps the broker with authorization, rate limits, queue quotas and auditing. All APIs call the broker through this
 * wrapper, so it is the only place where broker calls are checked against the caller's rights.
 *
 * Every call on a queue is checked against its row in the operation table. A call has code here only if it is on the
 * hot path, is not about one queue, or needs further checks, for example on another queue that it affects.
 */
import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";
import { SEARCH_QUEUES_MAX } from "../broker/find-api.ts";
import { callOperation, mapControlOperations } from "../broker/operation-mapping.ts";
import { auditAccess } from "./audit/call-audit.ts";
import { type Authorizer, withCurrentPrincipal } from "./authorizer.ts";
import {
  authorizeAgain,
  type ChargedRequests,
  createCallGuard,
  type QueueCall,
} from "./call-guard.ts";
import { guardChildCalls } from "./guarded-children.ts";
import { guardDeadLetterCalls } from "./guarded-dead-letters.ts";
import { guardJobCalls } from "./guarded-jobs.ts";
import { guardTopicCalls } from "./guarded-topics.ts";
import { CallSerializer } from "./limits/call-serializer.ts";
import { effectiveLeases } from "./limits/effective-leases.ts";
import { checkPartitionQuota, checkQueueQuota } from "./limits/queue-quota.ts";
import {
  failureBytes,
  messageBytes,
  packedBytes,
  progressBytes,
  publishedBytes,
  queueTextBytes,
} from "./limits/sent-bytes.ts";
import { authorizeRedrive, authorizeSource, authorizeTarget } from "./move-authorization.ts";
import { parentQueuesOf } from "./parent-queues.ts";
import { scanQueueNames } from "./queue-scan.ts";
import { listVisibleQueueStats } from "./visible-queue-stats.ts";

/** Returns a broker that checks every call with `authorizer`. */
export function guardBroker(broker: Broker, authorizer: Authorizer): Broker {
  const charged: ChargedRequests = new WeakSet();
  const guarded = createCallGuard(authorizer, charged);
  const { createQueue, setQueueAttributes } = withinQuota(broker, authorizer);
  const mayPeek = (context: CallContext) => (queue: string) =>
    authorizer.authorize(withCurrentPrincipal(context), "peekMessages", queue) === undefined;
  return {
    ...mapControlOperations((name) =>
      guarded(name, (context, ...args: [string, ...unknown[]]) =>
        callOperation(broker, name, context, args),
      ),
    ),
    ...guardClusterCalls(broker, authorizer, charged),
    ...guardChildCalls(broker, authorizer, guarded),
    ...guardDeadLetterCalls(broker, authorizer, guarded),
    ...guardJobCalls(broker, authorizer, guarded),
    ...guardTopicCalls(broker, authorizer, guarded),
    createQueue: guarded("createQueue", createQueue, {
      movesTo: ({ attributes }) => [attributes.deadLetter?.queue],
      sizeOf: queueTextBytes,
    }),
    setQueueAttributes: guarded("setQueueAttributes", setQueueAttributes, {
      movesTo: ({ attributes }) => [attributes.deadLetter?.queue],
      sizeOf: queueTextBytes,
    }),
    deleteQueue: guarded("deleteQueue", (context, queue, options) =>
      broker.deleteQueue(context, queue, {
        ...options,
        seesQueue: authorizer.visibilityFilter(context),
        seesTopic: authorizer.topicFilter(context),
      }),
    ),
    replaceText: guarded("replaceText", (...args) => broker.replaceText(...args), {
      sizeOf: ({ to }) => Buffer.byteLength(to),
    }),
    peekMessages: guarded("peekMessages", async (context, queue, query) => {
      const page = await broker.peekMessages(context, queue, query, mayPeek(context));
      // A peek at dead letters returns messages from the dead-letter queue. That queue's name is known only now, so it
      // is authorized after the call.
      const rejection = authorizeAgain(authorizer, context, "peekMessages", page.queue);
      if (rejection === undefined) return page;
      throw rejection;
    }),
    explainMessage: guarded("explainMessage", (context, queue, messageId) =>
      broker.explainMessage(context, queue, messageId, mayPeek(context)),
    ),
    startMoveTask: guarded("startMoveTask", startAuthorizedMove(broker, authorizer), {
      movesTo: ({ destination }) => [destination],
    }),
    send: guarded("send", (...args) => broker.send(...args), {
      sendsTo: (_queue, messages) => parentQueuesOf(messages),
      sizeOf: messageBytes,
    }),
    sendPacked: guarded("sendPacked", (...args) => broker.sendPacked(...args), {
      sizeOf: packedBytes,
    }),
    publish: guarded("publish", (...args) => broker.publish(...args), {
      sizeOf: (...[messages]) => publishedBytes(messages),
    }),
    receive: guarded("receive", receiveWhileAuthorized(broker, authorizer)),
    tombstone: guarded("tombstone", (...args) => broker.tombstone(...args), {
      leasesOf: effectiveLeases,
    }),
    tombstoneRuns: guarded("tombstoneRuns", (...args) => broker.tombstoneRuns(...args), {
      leasesOf: effectiveLeases,
    }),
    extend: guarded("extend", (...args) => broker.extend(...args), {
      sizeOf: (...[entries]) => progressBytes(entries),
      leasesOf: effectiveLeases,
    }),
    release: guarded("release", (...args) => broker.release(...args), {
      sizeOf: (...[entries]) => failureBytes(entries),
      leasesOf: effectiveLeases,
    }),
  };
}

/** Guards the calls that are not about one queue. Their results omit the queues that the caller may not describe. */
function guardClusterCalls(
  broker: Broker,
  authorizer: Authorizer,
  charged: ChargedRequests,
): Omit<Broker, QueueCall> {
  const admit = async (
    context: CallContext,
    name: "listQueues" | "listQueueStats",
  ): Promise<ReturnType<Authorizer["visibilityFilter"]>> => {
    await admitList(authorizer, charged, context, name);
    return authorizer.visibilityFilter(context);
  };
  return {
    ...guardTopicLists(broker, authorizer, charged),
    findMessages: findInReadableQueues(broker, authorizer, charged),
    listClusterWorkers: async (context, query) => {
      await admitList(authorizer, charged, context, "listClusterWorkers");
      const mayRead = (queue: string): boolean =>
        authorizer.authorize(withCurrentPrincipal(context), "listWorkers", queue) === undefined;
      return broker.listClusterWorkers(context, query, mayRead);
    },
    listQueues: async (context, options) => {
      const sees = await admit(context, "listQueues");
      if (sees === undefined && !options.manageable) return broker.listQueues(context, options);
      const isListed = (name: string): boolean =>
        sees?.(name) !== false &&
        (!options.manageable || manages(authorizer, context, "deleteQueue", name));
      const visible: string[] = [];
      for await (const names of scanQueueNames(broker, context, options)) {
        visible.push(...names.filter(isListed));
        if (visible.length >= options.limit) break;
      }
      return visible.slice(0, options.limit);
    },
    listQueueStats: async (context, query) => {
      const sees = await admit(context, "listQueueStats");
      if (sees === undefined) return broker.listQueueStats(context, query);
      return listVisibleQueueStats(broker, context, { sees, ...query });
    },
    getQueueHealth: checkVisibleQueues(broker, authorizer, charged),
    getQueueHistory: async (context, queue, omitManaged) => {
      if (queue !== "") {
        await authorizer.pending;
        authorizeOrThrow(authorizer, withCurrentPrincipal(context), "getQueueHistory", queue);
        return broker.getQueueHistory(context, queue);
      }
      // The recorded totals cover every queue, so a caller from which any queue is hidden gets no samples.
      const sees = await admit(context, "listQueueStats");
      if (sees !== undefined) {
        if (!authorizer.hasClusterWideRight(context)) return [];
        for await (const names of scanQueueNames(broker, context)) {
          if (!names.every(sees)) return [];
        }
      }
      return broker.getQueueHistory(context, queue, omitManaged);
    },
    clusterStatus: async (context) => {
      authorizeOrThrow(authorizer, context, "clusterStatus");
      const status = await broker.clusterStatus(context);
      const sees = authorizer.visibilityFilter(context);
      if (sees === undefined) return status;
      const pausedQueues = status.pausedQueues.filter(sees);
      const lastBackup = authorizer.hasClusterWideRight(context) ? status.lastBackup : undefined;
      const inspectsOnly = authorizer.inspectsOnly(context) || undefined;
      const keyScope = authorizer.scopeOf(context);
      return { ...status, pausedQueues, lastBackup, inspectsOnly, keyScope };
    },
  };
}

function checkVisibleQueues(
  broker: Broker,
  authorizer: Authorizer,
  charged: ChargedRequests,
): Broker["getQueueHealth"] {
  return async (context, query) => {
    await admitList(authorizer, charged, context, "getQueueHealth");
    const { queue: named } = query;
    const rejection =
      named === "" ? undefined : authorizer.authorize(context, "describeQueue", named);
    if (rejection !== undefined) {
      authorizer.recordAudit(context, "getQueueHealth", named, rejection);
      throw rejection;
    }
    const sees = authorizer.visibilityFilter(context);
    const mayInspect = (queue: string): boolean =>
      authorizer.authorize(withCurrentPrincipal(context), "listWorkers", queue) === undefined;
    return broker.getQueueHealth(context, query, sees && { sees, mayInspect });
  };
}

/** A search takes seconds, so it checks the caller's current rights before each read. */
function findInReadableQueues(
  broker: Broker,
  authorizer: Authorizer,
  charged: ChargedRequests,
): Broker["findMessages"] {
  return async (context, query) => {
    await admitList(authorizer, charged, context, "findMessages");
    for (const queue of query.queues) {
      const rejection = authorizer.authorize(context, "peekMessages", queue);
      if (rejection === undefined) continue;
      authorizer.recordAudit(context, "findMessages", queue, rejection);
      throw rejection;
    }
    const done = broker.findMessages(context, query, (queue) => {
      return (
        authorizer.authorize(withCurrentPrincipal(context), "peekMessages", queue) === undefined
      );
    });
    const named = new Set(query.queues.slice(0, SEARCH_QUEUES_MAX));
    const record = (error?: unknown): void => {
      for (const on of named.size === 0 ? [undefined] : named)
        auditAccess(authorizer, { context, what: "findMessages", on }, error);
    };
    done.then(() => record(), record);
    return done;
  };
}

function guardTopicLists(
  broker: Broker,
  authorizer: Authorizer,
  charged: ChargedRequests,
): Pick<Broker, "listTopics" | "listSubscriptions"> {
  return {
    listTopics: async (context, options) => {
      await admitList(authorizer, charged, context, "listTopics");
      const sees = authorizer.topicFilter(context);
      const isVisible = (name: string): boolean =>
        sees(name) && (!options.manageable || manages(authorizer, context, "deleteTopic", name));
      return broker.listTopics(context, { ...options, isVisible });
    },
    listSubscriptions: async (context, options) => {
      await admitList(authorizer, charged, context, "listSubscriptions");
      // The manager of a queue may remove its subscriptions, and therefore has to be able to find them.
      const isManager =
        options.queue !== undefined && authorizer.hasRight(context, "manage", options.queue);
      const isVisible = isManager ? () => true : authorizer.topicFilter(context);
      return broker.listSubscriptions(context, { ...options, isVisible });
    },
  };
}

/** Whether the caller has the right to manage a queue or topic, or a policy lets it delete that one. */
function manages(
  authorizer: Authorizer,
  context: CallContext,
  deletion: "deleteQueue" | "deleteTopic",
  name: string,
): boolean {
  const right = deletion === "deleteQueue" ? "manage" : "manage-topics";
  return (
    authorizer.hasRight(context, right, name) ||
    authorizer.authorize(context, deletion, name) === undefined
  );
}

/** Authorizes a list call, and charges its request to the rate limit once. */
async function admitList(
  authorizer: Authorizer,
  charged: ChargedRequests,
  context: CallContext,
  name: Exclude<keyof Broker, QueueCall>,
): Promise<void> {
  await authorizer.pending;
  authorizeOrThrow(authorizer, withCurrentPrincipal(context), name);
  const throttled = charged.has(context) ? undefined : authorizer.consumeRateLimit(context, 0);
  if (throttled !== undefined) throw throttled;
  charged.add(context);
}

/**
 * Authorizes a receive again when its messages arrive. While a long poll waits, its key may be revoked, its secret may
 * expire or the queue's policy may change. The messages then return to the queue, and the receive is not counted.
 */
function receiveWhileAuthorized(broker: Broker, authorizer: Authorizer): Broker["receive"] {
  return (context, queue, options) =>
    broker.receive(context, queue, options).then((delivery) => {
      const rejection = authorizeAgain(authorizer, context, "receive", queue);
      if (rejection === undefined) return delivery;
      delivery.undelivered();
      throw rejection;
    });
}

/** Starts a move task if the caller may do everything that the task does, and has not used up its share of tasks. */
function startAuthorizedMove(broker: Broker, authorizer: Authorizer): Broker["startMoveTask"] {
  const serializer = new CallSerializer(authorizer.host);
  return async (context, queue, options) => {
    if (authorizer.visibilityFilter(context) === undefined) {
      return broker.startMoveTask(context, queue, options);
    }
    const { destination, selection, source = selection?.source } = options;
    let rejection = authorizeSource(authorizer, context, { queue, destination });
    if (source !== undefined) {
      // The name of a managed queue already reveals its owner, which every selection of its letters names.
      if (source !== ownerOfManagedQueue(queue))
        rejection ??= authorizer.authorize(context, "describeQueue", source);
      if (destination === undefined) rejection ??= authorizer.findDenial(context, "send", source);
    } else if (destination === undefined && selection === undefined) {
      rejection ??= await authorizeRedrive({ broker, authorizer }, context, queue);
    }
    if (rejection !== undefined) throw rejection;
    return serializer.run(context.principal, async () => {
      const overLimit = await authorizer.admitMoveTask(context, queue);
      if (overLimit !== undefined) throw overLimit;
      // Subscribing a queue needs no right to it, so a redrive must not deliver the copies that the queue has refused.
      const maySendTo = (name: string): boolean =>
        authorizeTarget(authorizer, context, name) === undefined;
      const mayReturnTo = (name: string): boolean =>
        authorizer.findDenial(context, "send", name) === undefined;
      return broker.startMoveTask(context, queue, { ...options, maySendTo, mayReturnTo });
    });
  };
}

/** Wraps the calls that add queues or partitions with the caller's queue quota. */
function withinQuota(
  broker: Broker,
  authorizer: Authorizer,
): { readonly [Name in "createQueue" | "setQueueAttributes"]: Broker[Name] } {
  const serializer = new CallSerializer(authorizer.host);
  return {
    createQueue: (context, queue, options) => {
      const quota = authorizer.queueQuotaOf(context);
      if (quota === undefined) return broker.createQueue(context, queue, options);
      const { partitions = 1 } = options.attributes;
      return serializer.run(quota.id, async () => {
        // Applications create their queues at every start, and an existing queue needs neither the lock nor a count.
        const [first] = await broker.listQueues(context, { prefix: queue, after: "", limit: 1 });
        if (first === queue) return broker.createQueue(context, queue, options);
        return quota.exclusively(async () => {
          await checkQueueQuota(broker, context, { quota, queue, partitions });
          return broker.createQueue(context, queue, options);
        });
      });
    },
    setQueueAttributes: (context, queue, changes) => {
      const quota = authorizer.queueQuotaOf(context);
      const { partitions } = changes.attributes;
      if (quota === undefined || partitions === undefined)
        return broker.setQueueAttributes(context, queue, changes);
      return serializer.run(quota.id, () =>
        quota.exclusively(async () => {
          await checkPartitionQuota(broker, context, { quota, queue, partitions });
          return broker.setQueueAttributes(context, queue, changes);
        }),
      );
    },
  };
}

/** Authorizes a call that need not be about one queue. Audits and throws the rejection. */
function authorizeOrThrow(
  authorizer: Authorizer,
  context: CallContext,
  name: Exclude<keyof Broker, QueueCall>,
  queue?: string,
): void {
  const rejection = authorizer.authorize(context, name, queue);
  if (rejection === undefined) return;
  authorizer.recordAudit(context, name, queue, rejection);
  throw rejection;
}
