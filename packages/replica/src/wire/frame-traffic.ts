/** Reads from an outgoing frame what the link scheduler needs to know about it. */
import { ByteReader } from "@kqueuey/base";
import { commandSpec, isCompletion, storesBodies, validateCommand } from "@kqueuey/queue";
import { isCallFrame, isRaftFrame, isReplyFrame } from "./frame.ts";
import { lastIndexOfAppend } from "./raft-message.ts";
import { decodeRequest } from "./request.ts";

/** The group of an append, and the index at which it ends. */
export interface AppendRange {
  readonly group: number;
  readonly lastIndex: number;
}

/** Returns undefined unless the chunks from `raftFrame` hold an append. An append never shares its frame. */
export function appendRangeOf([head, message]: readonly Uint8Array[]): AppendRange | undefined {
  if (head === undefined || message === undefined || !isRaftFrame(head)) return undefined;
  const lastIndex = lastIndexOfAppend(message);
  return lastIndex === undefined ? undefined : { group: new ByteReader(head, 1).u16(), lastIndex };
}

/**
 * Returns a key that is equal for the commands that store messages in the same queue, and undefined for a command that
 * stores none. Such commands must not overtake each other, because a client has several batches in flight.
 */
export function orderKeyOf(command: Uint8Array): string | undefined {
  const valid = validateCommand(command);
  if (!valid.ok) return undefined;
  if (valid.kind !== "deliver" && !storesBodies(commandSpec(command), command)) return undefined;
  // A completion ends a lease, so it does not wait behind the sends to its queue.
  return `${isCompletion(command) ? "complete" : "send"} ${valid.queueId}`;
}

/** Returns the order key of the command that the chunks from `controlFrame` forward, if there is one. */
export function orderKeyOfFrame([head, body]: readonly Uint8Array[]): string | undefined {
  if (head === undefined || body === undefined || !isCallFrame(head) || isReplyFrame(head))
    return undefined;
  const request = decodeRequest(body, undefined);
  return request?.kind === "command" ? orderKeyOf(request.command) : undefined;
}
