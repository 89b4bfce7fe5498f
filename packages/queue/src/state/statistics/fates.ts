/**
 * What is known about the messages that have left a queue, so that an explanation can say why one is gone. A replica
 * derives this while it applies entries. Before a drained partition is removed, its leader's knowledge is added to an
 * *archive* in an `extra` attribute of the queue, which every remaining partition has.
 */

import type { QueueState } from "../queue.ts";
import { addId, type IdRange } from "./id-ranges.ts";

/** The name of the attribute that holds the archive, which no API uses. */
export const FATE_ARCHIVE_ATTRIBUTE = "kqueuey.fates";
/** The number of ranges in an archive, which then has at most 4.7 KB. */
export const ARCHIVED_RANGES_MAX = 128;
/** The number of ranges of follow-up messages that a queue remembers in each direction. */
const FOLLOW_UP_RANGES_MAX = 1_024;
/** The same for copies. It is lower because one publish can reach a thousand queues. */
const COPY_RANGES_MAX = 128;
/** The order must not change, because it is that of the archive. */
const LISTS = ["expired", "ttlExpired", "sent", "arrived", "forwarded"] as const;

/**
 * Lists of message ids. Those in `sent` were assigned by the queue, and those in `arrived` belong to follow-up messages
 * and copies. Both lists have only messages whose expiry would be on record. The ids in `forwarded` were assigned
 * to follow-up messages that only passed through the queue's outbox.
 */
export type Fates = Record<(typeof LISTS)[number], readonly IdRange[]>;

/** Records the id of a follow-up message that enters the queue's outbox, or arrives from an outbox. */
export function recordFollowUp(
  queue: QueueState,
  list: "arrived" | "forwarded",
  origin: number,
  sequence: number,
): void {
  queue.followUpIds ??= { arrived: [], forwarded: [] };
  addId(queue.followUpIds[list], origin, sequence, FOLLOW_UP_RANGES_MAX);
}

/** Records the id of a copy that arrives from a topic. */
export function recordCopy(queue: QueueState, topic: number, sequence: number): void {
  queue.copyIds ??= [];
  addId(queue.copyIds, topic, sequence, COPY_RANGES_MAX);
}

/** Returns what this replica has observed of one queue or partition. */
export function observedFates(queue: QueueState): Fates {
  const { id, expiries, ttlExpiries, followUpIds, copyIds = [], nextSequence } = queue;
  const isComplete = expiries?.isComplete !== false && ttlExpiries?.isComplete !== false;
  const first = Math.max(queue.observedFrom, queue.partition?.firstNumber ?? 1);
  return {
    expired: expiries?.ranges ?? [],
    ttlExpired: ttlExpiries?.ranges ?? [],
    sent: isComplete && first < nextSequence ? [{ origin: id, first, last: nextSequence - 1 }] : [],
    arrived: isComplete ? [...copyIds, ...(followUpIds?.arrived ?? [])] : [],
    forwarded: followUpIds?.forwarded ?? [],
  };
}

/** Adds the encoded fates of a partition to an archive. Beyond the limit, the longest lists are shortened. */
export function archiveFates(archive: string | undefined, partition: string): string {
  const [fates, added] = [decodeFates(archive), decodeFates(partition)];
  for (const list of LISTS)
    fates[list] = [...fates[list], ...added[list]].slice(-ARCHIVED_RANGES_MAX - 1);
  while (LISTS.reduce((sum, list) => sum + fates[list].length, 0) > ARCHIVED_RANGES_MAX) {
    const longest = LISTS.reduce((a, b) => (fates[a].length > fates[b].length ? a : b));
    fates[longest] = fates[longest].slice(1);
    if (longest !== "expired" && longest !== "ttlExpired") continue;
    // The archive can no longer rule out that any of these messages has expired.
    fates.sent = [];
    fates.arrived = [];
  }
  return encodeFates(fates);
}

/** Writes the numbers of each range in base 36. The text is empty if all lists are. */
export function encodeFates(fates: Fates): string {
  if (LISTS.every((list) => fates[list].length === 0)) return "";
  const textOf = ({ origin, first, last, step = 1 }: IdRange): string =>
    [origin, first, last - first, ...(step > 1 ? [step] : [])]
      .map((number) => number.toString(36))
      .join(".");
  return LISTS.map((list) => fates[list].map(textOf).join(",")).join(";");
}

/** Reads the result of `encodeFates`, and skips malformed ranges. */
export function decodeFates(text = ""): Fates {
  const [expired = [], ttlExpired = [], sent = [], arrived = [], forwarded = []] = text
    .split(";")
    .map((list) => list.split(",").flatMap(decodeRange));
  return { expired, ttlExpired, sent, arrived, forwarded };
}

function decodeRange(text: string): IdRange[] {
  if (!/^[0-9a-z]{1,10}(\.[0-9a-z]{1,10}){2,3}$/.test(text)) return [];
  const [origin = 0, first = 0, span = 0, step = 1] = text
    .split(".")
    .map((each) => Number.parseInt(each, 36));
  return [{ origin, first, last: first + span, ...(step > 1 && { step }) }];
}
