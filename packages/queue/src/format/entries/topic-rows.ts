/** The part of the command table for the commands that manage subscriptions and publish to topics. */

import { ENTRY_OPERATIONS_MAX } from "../limits.ts";
import { COUNTER_ROWS } from "../topics/count-archive.ts";
import { readDiscardCopies, walkPublish } from "../topics/publish-commands.ts";
import { SUBSCRIPTION_LIMITS } from "../topics/subscription.ts";
import { readForgetSubscriptions, readPutSubscription } from "../topics/subscription-commands.ts";
import { PUBLISHED_BODIES } from "./command-bodies.ts";
import type { CommandRows } from "./command-row.ts";
import { fixed, one } from "./command-row.ts";

/** See command-table.ts for the rules that every row must follow. */
export const TOPIC_ROWS: CommandRows<
  | "putSubscription"
  | "removeSubscription"
  | "deleteTopic"
  | "archiveCounts"
  | "forgetSubscriptions"
  | "publish"
  | "publishFifo"
  | "discardCopies"
> = {
  putSubscription: {
    version: 7,
    target: "catalogue",
    walk: one(readPutSubscription),
    bodies: "none",
    replay: "done",
  },
  removeSubscription: {
    version: 7,
    target: "catalogue",
    walk: fixed(6),
    bodies: "none",
    replay: "done",
  },
  // A deletion changes every subscription of its topic, so only a few fit into one entry.
  deleteTopic: {
    version: 7,
    target: "catalogue",
    walk: () => SUBSCRIPTION_LIMITS.perTopic,
    bodies: "none",
    replay: "done",
  },
  archiveCounts: {
    version: 7,
    target: "queue",
    walk: (reader) => Math.max(1, COUNTER_ROWS.read(reader)?.length ?? 0),
    bodies: "none",
    replay: "done",
  },
  forgetSubscriptions: {
    version: 7,
    target: "catalogue",
    walk: (reader) => Math.max(1, readForgetSubscriptions(reader).length),
    bodies: "none",
    replay: "done",
  },

  publish: {
    version: 7,
    target: "queue",
    walk: (reader) => walkPublish(reader, false),
    bodies: PUBLISHED_BODIES,
    replay: "sent",
    partitionBy: "route",
  },
  publishFifo: {
    version: 7,
    target: "queue",
    walk: (reader) => walkPublish(reader, true),
    bodies: PUBLISHED_BODIES,
    replay: "sent",
    partitionBy: "messageGroup",
  },
  discardCopies: {
    version: 7,
    target: "queue",
    // No copy precedes the outbox number 0, so that form only records its request id.
    walk: (reader) => (readDiscardCopies(reader).before === 0 ? 1 : ENTRY_OPERATIONS_MAX),
    bodies: "none",
    replay: "done",
  },
};
