/** Checks that no lease starts once a message's time to live has expired. An earlier lease may continue. */
import type { JobCheck } from "./job-facts.ts";

/** Compares each delivery with the expiry time in the model. */
export const timeToLive: JobCheck = {
  name: "time-to-live",
  promise: "no lease starts after the time to live",
  *check({ queues }) {
    for (const { body, grantedAt, message } of queues.flatMap(({ deliveries }) => deliveries)) {
      const expiresAt = message?.expiresAt ?? 0;
      if (expiresAt > 0 && grantedAt >= expiresAt)
        yield `${body} expired at ${expiresAt}, but was granted at ${grantedAt}`;
    }
  },
};
