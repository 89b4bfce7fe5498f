/** The reply to one publish command that has succeeded. */
import { type SentOutcome, sequence } from "@kqueuey/queue";
import type { EngineReply, SentMessage } from "@kqueuey/replica";

/** `wasResent` is set if this node has sent the command more than once. */
export type PartReply =
  | (SentOutcome & { readonly wasResent?: true })
  | Extract<EngineReply, { kind: "sentEach" }>;

/** Returns the messages of a reply. A replayed command counts as a retry, and has no duplicates. */
export function messagesOf(reply: PartReply): readonly SentMessage[] {
  if (reply.kind === "sentEach") return reply.messages;
  const { queueId, count, sequences, firstSequence, replayed, newFrom = 0 } = reply;
  return Array.from({ length: count }, (_, at) => {
    const number = sequence(sequences?.[at] ?? firstSequence + at);
    const sent = { queueId, sequence: number, isDuplicate: !replayed && number < newFrom };
    const original = reply.originals?.find(({ position }) => position === at);
    return original === undefined ? sent : { original, ...sent };
  });
}
