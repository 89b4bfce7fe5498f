/** Reads the messages from the reply to a send or a publish. */
import { must } from "@kqueuey/base";
import { errorWithReason, type KQueueyError } from "@kqueuey/contract";
import { isReplacement, type SentOutcome, sequence } from "@kqueuey/queue";
import type { EngineReply, SentMessage } from "@kqueuey/replica";

/** The reply to a command that has succeeded. `wasResent` is set if this node has sent the command more than once. */
export type SentReply =
  (SentOutcome & { readonly wasResent?: true }) | Extract<EngineReply, { kind: "sentEach" }>;

/** The messages that a command has stored. */
export interface Stored {
  readonly count: number;
  /** Whether two of them may be the same message. */
  readonly mayRepeat: boolean;
  at(ordinal: number): SentMessage;
}

/** Returns the messages of a reply. In an outcome, those with a sequence number below `newFrom` are duplicates. */
export function storedBy(reply: SentReply, newFrom: number): Stored {
  if (reply.kind === "sentEach") {
    const { messages } = reply;
    const each = (at: number): SentMessage => must(messages[at], "a result for each message");
    return { count: messages.length, mayRepeat: true, at: each };
  }
  const { queueId, count, sequences, firstSequence } = reply;
  const at = (ordinal: number): SentMessage => {
    const number = sequence(sequences?.[ordinal] ?? firstSequence + ordinal);
    const sent = { queueId, sequence: number, isDuplicate: number < newFrom };
    if (isReplacement(reply.replacements, ordinal)) return { hasReplaced: true, ...sent };
    const occupant = reply.occupants?.find(({ position }) => position === ordinal);
    if (occupant !== undefined) return { original: occupant, ...sent, isDuplicate: true };
    const original = reply.originals?.find(({ position }) => position === ordinal);
    return original === undefined ? sent : { original, ...sent };
  };
  return { count, mayRepeat: sequences !== undefined, at };
}

/** Like `storedBy`, for a command with the request id of its call. A replay is then a retry, and has no duplicates. */
export function storedByCall(reply: SentReply, storedBelow = 0): Stored {
  const isNew = reply.kind === "sent" && !reply.replayed;
  return storedBy(reply, isNew ? (reply.newFrom ?? storedBelow) : 0);
}

/**
 * Creates the error for a retry whose earlier attempt stored only part of the batch. The engine knows how many messages
 * were stored but not which, so no message can be reported as stored.
 */
export function partiallyStoredError(queue: string): KQueueyError {
  return errorWithReason(
    "content-changed",
    `an earlier attempt stored only some of the messages, and queue ${queue} has changed since: send them in a new call`,
  );
}
