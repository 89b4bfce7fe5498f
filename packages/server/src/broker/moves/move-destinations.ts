/**
 * Stores the names of move task destinations in an `extra` attribute of the source queue, because a task stays listed
 * even after its destination is deleted.
 */
import type { QueueId } from "@kqueuey/queue";

/** The attribute's name, which no API uses. */
export const DESTINATION_NAMES_ATTRIBUTE = "kqueuey.destinations";
/** Equal to the number of move tasks that a queue retains. */
const NAMES_MAX = 10;

type DestinationNames = readonly (readonly [number, string])[];

/** Returns the attribute value with the given destination appended as the newest entry. */
export function addDestinationName(text: string, queueId: QueueId, name: string): string {
  const others = read(text).filter(([id]) => id !== queueId);
  return JSON.stringify([...others, [queueId, name]].slice(-NAMES_MAX));
}

/** Returns the stored name of the destination `queueId`, if any. */
export function findDestinationName(text: string, queueId: QueueId): string | undefined {
  return read(text).find(([id]) => id === queueId)?.[1];
}

function read(text: string): DestinationNames {
  const value: unknown = text === "" ? [] : JSON.parse(text);
  return Array.isArray(value) ? value.filter(isPair) : [];
}

function isPair(value: unknown): value is readonly [number, string] {
  return Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "string";
}
