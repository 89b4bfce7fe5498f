/** Finds one message by its id, in its queue or in the dead-letter queue. */
import type { ExplainMessageResponse, PeekedMessage } from "@kqueuey/contract";
import { inspectApi, queueApi } from "../../api/clients.ts";
import { problemOf } from "../../api/problem.ts";

interface Found {
  readonly message: PeekedMessage | undefined;
  readonly receivesMax: number | undefined;
}

interface Lookup extends Found {
  readonly explained: ExplainMessageResponse;
}

const NOT_FOUND: Found = { message: undefined, receivesMax: undefined };

/** Returns the explanation of a message's state and, if it still exists and may be read, the message. */
export async function findMessage(
  queue: string,
  messageId: string,
  signal: AbortSignal,
): Promise<Lookup> {
  const explained = await inspectApi.explainMessage({ queue, messageId }, { signal });
  const found = await read(queue, messageId, { explained, signal }).catch((error: unknown) => {
    // A user who may not read the dead-letter queue still gets the explanation.
    if (problemOf(error).kind === "denied") return NOT_FOUND;
    throw error;
  });
  return { explained, ...found };
}

async function read(
  queue: string,
  messageId: string,
  { explained, signal }: Pick<Lookup, "explained"> & { readonly signal: AbortSignal },
): Promise<Found> {
  const { sequence, deadLetterQueue } = explained;
  if (sequence === undefined) return NOT_FOUND;
  const where = deadLetterQueue ?? queue;
  const after = sequence - 1n;
  const request = { queue: where, state: "all", after, limit: 1, bodyBytes: 262_144 };
  const [{ messages }, { attributes }] = await Promise.all([
    inspectApi.peekMessages(request, { signal }),
    queueApi.describeQueue({ queue: where }, { signal }),
  ]);
  const message = messages.find((found) => found.messageId === messageId);
  return { message, receivesMax: attributes?.deadLetter?.maximumReceives };
}
