/** Finds one message by its id, in its queue or in the dead-letter queue. */
import type { ExplainMessageResponse, GetResultResponse, PeekedMessage } from "@kqueuey/contract";
import { inspectApi, jobApi, queueApi } from "../../api/clients.ts";
import { problemOf } from "../../api/problem.ts";

interface Found {
  readonly message: PeekedMessage | undefined;
  readonly receivesMax: number | undefined;
  /** Why the access key may not read the message. */
  readonly denial?: string;
}

/** Everything that the cluster tells the user about a message. */
export interface Lookup extends Found {
  readonly explained: ExplainMessageResponse;
  /** Undefined if the message still exists or the key may not read results. */
  readonly result: GetResultResponse | undefined;
}

/** The page polls the message, so it loads the rest of a longer body separately. */
const BODY_BYTES = 2_048;
const NOT_FOUND: Found = { message: undefined, receivesMax: undefined };

/** Returns the explanation of a message's state and, if it may be read, the message or its record in the history. */
export async function findMessage(
  queue: string,
  messageId: string,
  signal: AbortSignal,
): Promise<Lookup> {
  const explained = await inspectApi.explainMessage({ queue, messageId }, { signal });
  const found = await read(queue, messageId, { explained, signal }).catch((error: unknown) => {
    // A user who may not read the dead-letter queue still gets the explanation.
    const { kind, message } = problemOf(error);
    if (kind === "denied") return { denial: message, ...NOT_FOUND };
    throw error;
  });
  const result =
    explained.reason === "gone" ? await readResult(queue, messageId, signal) : undefined;
  return { explained, result, ...found };
}

async function readResult(
  queue: string,
  messageId: string,
  signal: AbortSignal,
): Promise<GetResultResponse | undefined> {
  try {
    return await jobApi.getResult({ queue, messageId }, { signal });
  } catch (error) {
    // The explanation is still worth showing if the result cannot be read.
    const { kind } = problemOf(error);
    if (kind === "denied" || kind === "no-queue") return undefined;
    throw error;
  }
}

async function read(
  queue: string,
  messageId: string,
  { explained, signal }: Pick<Lookup, "explained"> & { readonly signal: AbortSignal },
): Promise<Found> {
  const { sequence, deadLetterQueue } = explained;
  if (sequence === undefined) return { ...NOT_FOUND, message: explained.record };
  const where = deadLetterQueue ?? queue;
  const after = sequence - 1n;
  const request = { queue: where, state: "all", after, limit: 1, bodyBytes: BODY_BYTES };
  const [{ messages }, { attributes }] = await Promise.all([
    inspectApi.peekMessages(request, { signal }),
    queueApi.describeQueue({ queue: where }, { signal }),
  ]);
  const message = messages.find((found) => found.messageId === messageId);
  return { message, receivesMax: attributes?.deadLetter?.maximumReceives };
}
