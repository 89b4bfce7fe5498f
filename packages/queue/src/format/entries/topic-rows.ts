/** The part of the command table for the commands that manage subscriptions and publish to topics. */

import { ByteReader } from "@kqueuey/base";
import { ENTRY_OPERATIONS_MAX } from "../limits.ts";
import { hasCopyCost } from "../messages/body-record.ts";
import { COUNTER_ROWS } from "../topics/count-archive.ts";
import {
  hasKeptMatch,
  readDiscardCopies,
  readPublish,
  walkPublish,
} from "../topics/publish-commands.ts";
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
    version: putSubscriptionVersion,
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
    version: publishVersion,
    target: "queue",
    walk: (reader) => walkPublish(reader, false),
    bodies: PUBLISHED_BODIES,
    replay: "sent",
    partitionBy: "route",
  },
  publishFifo: {
    version: publishVersion,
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

/** A `putSubscription` needs version 11 if the subscription keeps its copies. */
function putSubscriptionVersion(command: Uint8Array, fields: number): number {
  const { settings } = readPutSubscription(new ByteReader(command, fields));
  return settings?.copyPolicy === "keep" ? 11 : 7;
}

/** A publish needs version 11 if it matches a subscription that keeps its copies, and version 12 with a cost. */
export function publishVersion(command: Uint8Array, fields: number): number {
  const messages = readPublish(new ByteReader(command, fields));
  if (hasCopyCost(command, messages)) return 12;
  return messages.some(hasKeptMatch) ? 11 : 7;
}
