/**
 * The names of the queues that move tasks brought messages to, kept with the queue that they came from: a task is shown
 * for longer than its destination may be there. Older programs keep the text as they keep any.
 */
import type { QueueId } from "@kqueuey/queue";

/** The text's name: none that an API uses. */
export const KEPT_NAMES = "kqueuey.destinations";
/** As many as tasks are remembered. */
const NAMES_MAX = 10;

type Kept = readonly (readonly [number, string])[];

/** The text with one more name in it, the newest last. */
export function keepName(text: string, queueId: QueueId, name: string): string {
  const others = read(text).filter(([id]) => id !== queueId);
  return JSON.stringify([...others, [queueId, name]].slice(-NAMES_MAX));
}

export function keptName(text: string, queueId: QueueId): string | undefined {
  return read(text).find(([id]) => id === queueId)?.[1];
}

function read(text: string): Kept {
  const value: unknown = text === "" ? [] : JSON.parse(text);
  return Array.isArray(value) ? value.filter(isPair) : [];
}

function isPair(value: unknown): value is readonly [number, string] {
  return Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "string";
}
