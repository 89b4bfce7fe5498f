/** Creates the queues, the topic and the schedule of a workload, and counts the messages that remain in them. */

import type { ClusterClient } from "@kqueuey/client";
import { defaultAttempts } from "@kqueuey/contract";
import { RETRY } from "./managed-worker.ts";
import type { WorkloadContext } from "./workload-context.ts";

/** The name of the schedule, which belongs to the queue of outputs. */
export const SCHEDULE = "every-second";
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

/** Creates what the plan needs. It names no attribute of an unused feature, because earlier releases lack some. */
export async function createQueues(context: WorkloadContext, client: ClusterClient): Promise<void> {
  const { plan, names } = context;
  const { isFifo, hasHistory, inFlight, groupInFlight, rate } = context.rules;
  const shared = {
    ...(isFifo && { fifo: FIFO }),
    ...(plan.partitions > 1 && { partitions: plan.partitions }),
  };
  const hasOwnAttempts = plan.attempts > 0 && plan.attempts !== defaultAttempts(isFifo);
  const attributes = {
    ...shared,
    visibilityTimeoutMs: plan.leaseMs,
    ...(hasOwnAttempts && plan.names?.dead === undefined && { attempts: plan.attempts }),
    ...(plan.names?.dead !== undefined && {
      deadLetter: { queue: names.dead, maximumReceives: plan.attempts },
    }),
    ...(hasHistory && { historyMs: plan.keepMs }),
    ...(context.has("retryPolicy") && { retry: RETRY }),
    ...((inFlight ?? rate) !== undefined && { limit: { inFlight, rate } }),
    ...(groupInFlight !== undefined && { groupLimit: { inFlight: groupInFlight } }),
  };
  await client.ensureQueue(names.queue, { attributes });
  if (plan.attempts === 0 && (await client.describeQueue(names.queue)).attributes.attempts)
    await client.setQueueAttributes(names.queue, { attempts: 0 });
  if (context.hasOutputs) await client.ensureQueue(names.outputs, { attributes: shared });
  if (context.has("topic")) {
    const topic = client.topic(names.topic);
    await topic.subscribe(names.queue);
    await topic.subscribe(names.outputs, {
      filterScope: "attributes",
      filter: { parity: ["even"] },
    });
  }
  if (context.has("schedule")) {
    const message = { body: "tick", groupId: SCHEDULE };
    await client.queue(names.outputs).putSchedule(SCHEDULE, { everyMs: 1_000, message });
  }
}

/** Describes each queue that still has messages. It reads the queues in the direction in which messages move. */
export async function describeBacklog(
  context: WorkloadContext,
  client: ClusterClient,
): Promise<string[]> {
  const { queue, dead, outputs, topic } = context.names;
  const backlog: string[] = [];
  if (context.has("topic") && (await client.describeTopic(topic)).counts?.backlog !== 0)
    backlog.push(`${topic} has a backlog`);
  for (const name of [queue, context.plan.attempts > 0 && dead, context.hasOutputs && outputs]) {
    if (name === false || backlog.length > 0) continue;
    const { available, inFlight, delayed, inTransit } = await client.describeQueue(name);
    if (available + inFlight + delayed + (inTransit?.count ?? 0) > 0)
      backlog.push(`${name} has ${JSON.stringify({ available, inFlight, delayed, inTransit })}`);
  }
  return backlog;
}
