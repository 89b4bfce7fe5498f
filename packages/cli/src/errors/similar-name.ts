/** Adds a "did you mean" suggestion to the error for a queue or topic that does not exist. */
import type { JobClient } from "@kqueuey/client";
import { editDistance, KQueueyError } from "@kqueuey/contract";

/** A slow cluster must not delay the error for longer than this. */
const LIST_TIMEOUT_MS = 500;

/** Returns the error with a suggestion added if a similar name exists, otherwise the error unchanged. */
export async function withSimilarName(
  client: Required<JobClient>,
  error: unknown,
): Promise<unknown> {
  if (
    !KQueueyError.is(error) ||
    (error.code !== "QUEUE_NOT_FOUND" && error.code !== "TOPIC_NOT_FOUND")
  )
    return error;
  const [, kind, wanted] = /^(queue|topic) (\S+) does not exist/.exec(error.message) ?? [];
  if (wanted === undefined) return error;
  try {
    const options = { signal: AbortSignal.timeout(LIST_TIMEOUT_MS) };
    const names =
      kind === "queue"
        ? (await client.listQueues(options)).queues
        : (await client.listTopics(options)).topics.map(({ name }) => name);
    const similar = mostSimilar(wanted, names);
    if (similar === undefined) return error;
    const text = `${kind} ${wanted} does not exist; did you mean ${similar}?`;
    return new KQueueyError(error.code, text, { details: error.details });
  } catch {
    return error;
  }
}

/** Returns the name with the smallest edit distance, provided that at most a third of the characters differ. */
export function mostSimilar(wanted: string, names: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = Math.max(1, Math.floor(wanted.length / 3)) + 1;
  for (const name of names) {
    if (Math.abs(name.length - wanted.length) >= least) continue;
    const distance = editDistance(wanted.toLowerCase(), name.toLowerCase());
    if (distance >= least) continue;
    best = name;
    least = distance;
  }
  return best;
}
