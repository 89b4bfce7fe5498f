/** Creates the queues of a workload's plan, before any client starts. */
import { assert, must } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, type QueueAttributes } from "@kqueuey/queue";
import { type NewQueue, setRequest } from "./admin-requests.ts";
import type { CallResult } from "./client-driver.ts";
import type { KnownQueue } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { type CreatedQueue, createQueue, kindOf } from "./create-queue.ts";
import { attributesOf } from "./jobs/job-requests.ts";
import { createWithManagedQueue, drawIsManaged } from "./managed-queues.ts";
import type { QueuePlan } from "./plan.ts";

const ACTION_LIMIT_MS = 120_000;
/** The attempts of a native standard queue. */
const DEFAULT_ATTEMPTS = 25;
/** Some managed queues get this retention period, so that a run shows from when the period counts. */
const SHORT_RETENTION_MS = 1_000;

/** Fills `context.queues`. It goes through the plan in reverse order, so that dead-letter queues exist first. */
export function createPlannedQueues(context: WorkloadContext, client: Client): void {
  const { plan, queues } = context;
  const owners = plan.queues.filter(
    ({ maximumReceives }) => maximumReceives > 0 && drawIsManaged(context, client),
  );
  for (const [index, planned] of [...plan.queues.entries()].reverse()) {
    if (owners.some(({ deadLetterQueue }) => deadLetterQueue === index)) continue;
    const created = owners.includes(planned)
      ? createOwner(context, client, planned)
      : createPlanned(context, client, planned);
    queues[index] = { name: planned.name, ...created, ...context.routing, ...usageOf(planned) };
  }
}

function createPlanned(context: WorkloadContext, client: Client, planned: QueuePlan): CreatedQueue {
  const queue = newQueueOf(context, planned);
  if (planned.hasDefaultAttempts !== true || planned.maximumReceives > 0 || context.writesOldData)
    return waitFor<CreatedQueue>(context, (done) => createQueue(context, client, queue, done));
  const native = { fifo: planned.fifo, maximumReceives: DEFAULT_ATTEMPTS, ...queue };
  return waitFor<CreatedQueue>(context, (done) =>
    createWithManagedQueue(context, client, native, (created) => done(created?.owner)),
  );
}

/** A managed queue takes the place of the planned dead-letter queue, and then gets the attributes of that one. */
function createOwner(context: WorkloadContext, client: Client, planned: QueuePlan): CreatedQueue {
  const { fifo, maximumReceives, deadLetterQueue } = planned;
  const queue = { fifo, maximumReceives, ...newQueueOf(context, planned) };
  const { owner, managed } = waitFor<{ owner: CreatedQueue; managed: KnownQueue }>(
    context,
    (done) => createWithManagedQueue(context, client, queue, done),
  );
  const dead = must(context.plan.queues[deadLetterQueue], "a dead-letter queue in the plan");
  const changes = {
    visibilityTimeoutMs: dead.visibilityTimeoutMs,
    ...(client.random.chance(1, 3) && { retentionMs: SHORT_RETENTION_MS }),
    ...jobAttributesOf(context, dead),
  };
  const { response } = waitFor<CallResult>(context, (done) =>
    context.submit(client, setRequest(managed, changes, client.ids.next()), done),
  );
  assert(response.kind === "done", "the attributes of the managed queue were not set");
  context.queues[deadLetterQueue] = { ...usageOf(dead), ...managed };
  return owner;
}

function newQueueOf(context: WorkloadContext, planned: QueuePlan): NewQueue {
  const { name, visibilityTimeoutMs, delayMs, retentionMs, maximumReceives } = planned;
  const dead = maximumReceives > 0 ? context.queues[planned.deadLetterQueue] : undefined;
  const attributes = {
    ...DEFAULT_ATTRIBUTES,
    ...kindOf(planned),
    ...jobAttributesOf(context, planned),
    visibilityTimeoutMs,
    delayMs,
    retentionMs,
    deadLetter: dead && { queueId: dead.id, group: dead.group, maximumReceives },
  };
  const placement =
    planned.jobs?.isInGroup0 === true
      ? {}
      : context.drawPlacement(planned.partitions, planned.fifo);
  return { name, attributes, deadLetterQueue: dead?.name, ...placement };
}

function jobAttributesOf(
  { writesOldData }: WorkloadContext,
  { jobs }: QueuePlan,
): Pick<QueueAttributes, "jobs"> {
  return jobs === undefined ? {} : { jobs: attributesOf(jobs.settings, writesOldData) };
}

function usageOf({ fifo, fair, jobs }: QueuePlan): Pick<KnownQueue, "fifo" | "fair" | "jobs"> {
  return { ...(fifo && { fifo }), ...(fair && { fair }), ...(jobs && { jobs }) };
}

/** Runs the simulation until the action has ended, and returns its result. */
export function waitFor<Result>(
  { cluster }: WorkloadContext,
  action: (done: (result?: Result) => void) => void,
): Result {
  const results: (Result | undefined)[] = [];
  action((result) => results.push(result));
  cluster.world.runUntil(() => results.length > 0, ACTION_LIMIT_MS);
  const [result] = results;
  assert(result !== undefined, "the action did not succeed within the time limit");
  return result;
}
