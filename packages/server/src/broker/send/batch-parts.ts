/**
 * Divides a batch with deduplication keys for a standard queue or topic into *parts*, each of which has one request id.
 * A message with a key is a part of its own, and its request id is derived from the key alone. Consecutive messages
 * without a key form a *run*. All attempts of a call must have the same parts (see run-ids.ts).
 */

import { must } from "@kqueuey/base";
import type { NewMessage } from "../broker.ts";
import { isUnique, slotOf } from "../messages/job-options.ts";

/** One keyed message, or one run. */
export interface Part<Message extends NewMessage = NewMessage> {
  readonly key: string | undefined;
  /** For a run, the number of messages in the earlier runs. It distinguishes their request ids. */
  readonly offset: number;
  readonly messages: Message[];
  /** The positions of the messages in the batch. */
  readonly positions: number[];
}

/** Each round costs a commit, so after this many a part waits only for the parts that decide its result. */
const ORDERED_ROUNDS_MAX = 8;

/**
 * Returns the parts of a batch in the order of their first messages. With `hasOneRun`, the run continues past keyed
 * messages. A batch key needs that, because it stands for all messages without a key.
 */
export function divideBatch<Message extends NewMessage>(
  messages: readonly Message[],
  hasOneRun: boolean,
): readonly Part<Message>[] {
  const parts: Part<Message>[] = [];
  let run: Part<Message> | undefined;
  let offset = 0;
  messages.forEach((message, position) => {
    const { deduplicationId: key } = message;
    if (key !== undefined) {
      parts.push({ key, offset: 0, messages: [message], positions: [position] });
      if (!hasOneRun) run = undefined;
      return;
    }
    if (run === undefined) {
      run = { key, offset, messages: [], positions: [] };
      parts.push(run);
    }
    run.messages.push(message);
    run.positions.push(position);
    offset += 1;
  });
  return parts;
}

/**
 * Moves a keyed part ahead of the only run if that run would replace it, or has only newer messages for its slot.
 * `mayStore` says whether the message at a position can be stored at all.
 */
export function orderAroundRun<Each extends Part>(
  parts: readonly Each[],
  mayStore: (position: number) => boolean,
): readonly Each[] {
  const run = parts.find(({ key }) => key === undefined);
  if (run === undefined) return parts;
  const first = new Map<string, number>();
  const lastReplacing = new Map<string, number>();
  run.positions.forEach((position, at) => {
    if (!mayStore(position)) return;
    const job = run.messages[at]?.job;
    if (!first.has(slotOf(job))) first.set(slotOf(job), position);
    if (job?.slot) lastReplacing.set(job.slot, position);
  });
  const precedesIn = (positions: ReadonlyMap<string, number>, part: Each): boolean =>
    slotsOf(part).some((slot) => startOf(part) < (positions.get(slot) ?? 0));
  const mustPrecede = (part: Each): boolean =>
    mayStore(startOf(part)) &&
    (precedesIn(first, part) || (precedesIn(lastReplacing, part) && !part.messages.some(isUnique)));
  const isAhead = (part: Each): boolean =>
    part !== run && (startOf(part) < startOf(run) || mustPrecede(part));
  return [...parts.filter(isAhead), ...parts.filter((part) => !isAhead(part))];
}

/** Returns the position of a part's first message. */
export function startOf({ positions }: Part): number {
  return must(positions[0], "a message in each part");
}

/** Returns the slots of a part's messages. */
export function slotsOf({ messages }: Part): readonly string[] {
  return messages.map(({ job }) => slotOf(job)).filter((slot) => slot !== "");
}

/**
 * Arranges parts that are proposed separately in rounds. The commands of one round can overtake each other or fail
 * independently, so no two of them share a slot. The later runs follow the first, whose outcome shows whether an
 * earlier attempt has stored all runs as one. A part never precedes another with its key.
 */
export function roundsOf<Each extends Part>(parts: readonly Each[]): readonly (readonly Each[])[] {
  const rounds: Each[][] = [];
  const afterSlot = new Map<string, number>();
  const fromKey = new Map<string | undefined, number>();
  let floor = 0;
  for (const part of parts) {
    const slots = slotsOf(part);
    let round = Math.max(floor, fromKey.get(part.key) ?? 0);
    for (const slot of slots) round = Math.max(round, afterSlot.get(slot) ?? 0);
    for (const slot of slots) afterSlot.set(slot, round + 1);
    if (part.key !== undefined) fromKey.set(part.key, round);
    else if (part.offset === 0) fromKey.set(undefined, round + 1);
    floor = Math.min(round, ORDERED_ROUNDS_MAX);
    if (round === rounds.length) rounds.push([]);
    rounds[round]?.push(part);
  }
  return rounds;
}
