/** Finds a message by its id among the live messages and the dead letters of one queue. */
import { type FoundMessage, findMessage, type QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { findOwners } from "./ownership.ts";

/** The result of a search, and the name of the queue that stores the message. */
export interface OwnMessage extends FoundMessage {
  readonly store: string;
}

/** Like `findMessage`, but it ignores the messages in the queue's store that are not the queue's own dead letters. */
export async function findOwnMessage(
  calls: QueueCalls,
  call: QueueCall,
  id: Uint8Array,
  options?: Parameters<typeof findMessage>[3],
): Promise<OwnMessage> {
  const { context, queue, location } = call;
  const found = await findMessage(calls, call, id, options);
  const { message, why } = found.response;
  if (message === undefined || why.deadLetterQueue === undefined) return { ...found, store: queue };
  const storeLocation = { group: found.where.group, queueId: why.deadLetterQueue };
  const store = await calls.directory.nameAtLeader(storeLocation, context.signal);
  if (store !== undefined) {
    const [owner] = await findOwners(calls, context, store, [message.view]);
    if (typeof owner === "object" && owner.queueId === location.queueId) return { ...found, store };
  }
  const response = {
    ...found.response,
    message: undefined,
    why: { ...why, deadLetterQueue: undefined },
  };
  return { ...found, response, store: queue };
}
