/**
 * Creates a queue in three idempotent steps (reserve the name, create the queue, activate the name), as the broker of a
 * real node does.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueAttributes, QueueId } from "@kqueuey/queue";
import { confirmStep, createStep, type NewQueue, reserveStep } from "./admin-requests.ts";
import type { Client, WorkloadContext } from "./context.ts";
import type { QueuePlan } from "./plan.ts";

/** A queue that was created, and the Raft group that holds its messages. */
export interface CreatedQueue {
  readonly id: QueueId;
  readonly group: GroupId;
}

/** Calls `done` with the queue, or with undefined if it is unknown whether the queue was created. */
export function createQueue(
  context: Pick<WorkloadContext, "submit">,
  client: Client,
  queue: NewQueue,
  done: (created: CreatedQueue | undefined) => void,
): void {
  context.submit(client, reserveStep(queue, client.ids.next()), ({ reply }) => {
    if (reply?.kind !== "outcome" || reply.outcome.kind !== "reserved") {
      done(undefined);
      return;
    }
    const { queueId: id, placement, group } = reply.outcome;
    context.submit(
      client,
      createStep({ ...queue, id, placement }, client.ids.next()),
      (created) => {
        if (created.response.kind !== "done") {
          done(undefined);
          return;
        }
        context.submit(client, confirmStep({ ...queue, id }, client.ids.next()), (confirmed) => {
          done(confirmed.response.kind === "done" ? { id, group } : undefined);
        });
      },
    );
  });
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
