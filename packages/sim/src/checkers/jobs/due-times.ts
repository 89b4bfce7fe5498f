/** Checks that a delay holds, whether a send, a reschedule, a release or the retry policy has set it. */
import type { JobCheck } from "./job-facts.ts";

/** Compares each delivery with the periods in which the model had the message delayed. */
export const dueTimes: JobCheck = {
  name: "due-times",
  promise: "a rescheduled or backed-off message is not delivered early",
  *check({ queues }) {
    for (const { body, grantedAt, message } of queues.flatMap(({ deliveries }) => deliveries)) {
      const delay = message?.delays.find(
        ({ fromMs, untilMs }) => fromMs < grantedAt && grantedAt < untilMs,
      );
      if (delay !== undefined)
        yield `${body} was delayed from ${delay.fromMs} to ${delay.untilMs}, but granted at ${grantedAt}`;
    }
  },
};
