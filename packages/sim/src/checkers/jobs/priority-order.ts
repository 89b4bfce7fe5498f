/**
 * Checks that each lease goes to a message of the highest priority that the limits allow. Unless the queue's priorities
 * are strict, every tenth lease goes to the oldest of the three priorities' first messages instead.
 */
import { OLDEST_EVERY } from "../../auditor/jobs/limit-rules.ts";
import type { Message } from "../../auditor/model.ts";
import type { JobCheck } from "./job-facts.ts";

/** Compares the priority of each delivered message with that of the message to which the model gave the token. */
export const priorityOrder: JobCheck = {
  name: "priority-order",
  promise: "messages are delivered by priority, and the oldest message gets its turn",
  *check({ queues }) {
    for (const { body, token, message, grant } of queues.flatMap(({ deliveries }) => deliveries)) {
      if (message === undefined || grant === undefined) continue;
      const [has, wanted] = [priorityOf(message), priorityOf(grant.message)];
      if (has === wanted) continue;
      const turn = token % OLDEST_EVERY === 0 ? ", which may be a turn of the oldest," : "";
      yield `token ${token}${turn} went to ${body} (${has}) instead of ${grant.message.body} (${wanted})`;
    }
  },
};

function priorityOf({ job }: Message): string {
  return job?.priority ?? "normal";
}
