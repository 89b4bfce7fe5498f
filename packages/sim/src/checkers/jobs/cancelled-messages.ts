/** Checks that no client receives a message after the entry that cancelled it, or that replaced it in its slot. */
import type { JobCheck } from "./job-facts.ts";

/** Compares each delivery with the time at which the model removed the message. */
export const cancelledMessages: JobCheck = {
  name: "cancelled-messages",
  promise: "a cancelled message is never delivered afterwards",
  *check({ queues }) {
    for (const { body, grantedAt, message } of queues.flatMap(({ deliveries }) => deliveries)) {
      if (message?.fate !== "cancelled" && message?.fate !== "replaced") continue;
      if (grantedAt > message.leftAtMs)
        yield `${body} was ${message.fate} at ${message.leftAtMs}, but granted at ${grantedAt}`;
    }
  },
};
