/** Summarises what the offline commands have found in a data directory. */
import type { VerifiedQueue } from "@kqueuey/server";
import { formatMessages } from "../render/table.ts";
import { pluralize } from "./format.ts";

/** Returns a phrase such as "5 messages in 2 queues". The copies that wait in topics count as messages. */
export function describeContents(found: readonly VerifiedQueue[]): string {
  const messages = found.reduce((sum, each) => sum + each.messages, 0);
  const topics = found.filter(({ isTopic }) => isTopic).length;
  const contents = `${formatMessages(messages)} in ${pluralize(found.length - topics, "queue")}`;
  return topics === 0 ? contents : `${contents} and ${pluralize(topics, "topic")}`;
}
