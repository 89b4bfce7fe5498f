/**
 * Creates a queue in three idempotent steps (reserve the name, create the queue, activate the name), and deletes it in
 * three, as the broker of a real node does.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueAttributes, QueueId } from "@kqueuey/queue";
import {
  confirmStep,
  createStep,
  deleteSteps,
  type NewQueue,
  reserveStep,
} from "./admin-requests.ts";
import type { KnownQueue } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import type { QueuePlan } from "./plan.ts";

/** A queue that was created, and the Raft group that holds its messages. */
export interface CreatedQueue {
  readonly id: QueueId;
  readonly group: GroupId;
}

interface Reservation extends CreatedQueue {
  readonly placement: number;
}

/** Calls `done` with the queue, or with undefined if it is unknown whether the queue was created. */
export function createQueue(
  context: Pick<WorkloadContext, "submit">,
  client: Client,
  queue: NewQueue,
  done: (created: CreatedQueue | undefined) => void,
): void {
  reserveName(context, client, queue, (reserved) => {
    if (reserved === undefined) done(undefined);
    else completeCreation(context, client, { ...queue, ...reserved }, done);
  });
}

/** Performs the first step of `createQueue`. */
export function reserveName(
  context: Pick<WorkloadContext, "submit">,
  client: Client,
  queue: NewQueue,
  done: (reserved: Reservation | undefined) => void,
): void {
  context.submit(client, reserveStep(queue, client.ids.next()), ({ reply }) => {
    if (reply?.kind !== "outcome" || reply.outcome.kind !== "reserved") {
      done(undefined);
      return;
    }
    const { queueId: id, placement, group } = reply.outcome;
    done({ id, placement, group });
  });
}

/** Performs the other two steps of `createQueue`. */
export function completeCreation(
  context: Pick<WorkloadContext, "submit">,
  client: Client,
  queue: NewQueue & Reservation,
  done: (created: CreatedQueue | undefined) => void,
): void {
  context.submit(client, createStep(queue, client.ids.next()), (created) => {
    if (created.response.kind !== "done") {
      done(undefined);
      return;
    }
    context.submit(client, confirmStep(queue, client.ids.next()), (confirmed) => {
      done(confirmed.response.kind === "done" ? { id: queue.id, group: queue.group } : undefined);
    });
  });
}

/** Sends all steps of a deletion, and tells `done` whether each of them has certainly succeeded. */
export function deleteQueue(
  context: WorkloadContext,
  client: Client,
  queue: KnownQueue,
  done: (isCertain: boolean) => void,
): void {
  const steps = deleteSteps(queue, () => client.ids.next(), context.managedQueues.get(queue)?.name);
  const next = (isCertain: boolean): void => {
    const step = steps.shift();
    if (step === undefined) done(isCertain);
    else
      context.submit(client, step, ({ response }) => next(isCertain && response.kind === "done"));
  };
  next(true);
}

/** Returns the attributes that determine a queue's type. */
export function kindOf({
  fifo,
  fair,
}: Pick<QueuePlan, "fifo" | "fair">): Pick<QueueAttributes, "fifo" | "fairness"> {
  const fairness = fair?.fairness;
  if (fifo === undefined) return { fifo: undefined, fairness };
  const { deduplicationScope } = fifo;
  return { fifo: { deduplicationScope, contentBasedDeduplication: false }, fairness };
}
