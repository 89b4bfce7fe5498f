/** Detects dead-letter queues by peeking at a queue's first message, and caches the result for a minute. */
import type { QueueFigures } from "@kqueuey/contract";
import { sourceOf } from "../parts/dead-letter.ts";
import { isForgotten } from "../words/findings.ts";
import { lookApi } from "./node.ts";
import { problemOf } from "./problem.ts";

interface Known {
  readonly isForDeadLetters: boolean;
  readonly atMs: number;
}

const known = new Map<string, Known>();
/** Entries expire because a queue may be recreated, or start to get dead letters, while the page is open for days. */
const KNOWN_MS = 60_000;

/** Returns the names of those `queues` that have no consumers because they are dead-letter queues. */
export async function deadLetterQueuesOf(
  queues: readonly QueueFigures[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const forgotten = queues.filter(isForgotten).map(({ queue }) => queue);
  const sinceMs = performance.now() - KNOWN_MS;
  const unsure = forgotten.filter((queue) => (known.get(queue)?.atMs ?? sinceMs) <= sinceMs);
  await Promise.all(unsure.map((queue) => look(queue, signal)));
  return new Set(forgotten.filter((queue) => known.get(queue)?.isForDeadLetters === true));
}

async function look(queue: string, signal: AbortSignal): Promise<void> {
  const learn = (isForDeadLetters: boolean): void => {
    known.set(queue, { isForDeadLetters, atMs: performance.now() });
  };
  const request = { queue, state: "all", limit: 1, bodyBytes: 0 };
  try {
    const { messages } = await lookApi.peekMessages(request, { signal });
    const [first] = messages;
    if (first !== undefined) learn(sourceOf(first) !== undefined);
  } catch (error) {
    // Without the right to peek, treat it as an ordinary queue. Other errors are temporary, so they are not cached.
    if (!signal.aborted && problemOf(error).kind === "denied") learn(false);
  }
}
