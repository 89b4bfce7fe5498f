/**
 * Decides which dead letters the Redrive and Purge buttons reach. They change the listed messages by id, so a message
 * that a filter hides, or that has arrived since the list was loaded, is left alone. Only an unfiltered list that is
 * too long to load stands for the whole queue, and the confirmation then says so.
 */
import { type Amount, formatAmount } from "@kqueuey/client/shared";
import type { Peek } from "../../messages/peek.ts";
import { plural } from "../../text/format.ts";
import type { LetterFilter } from "./letter-filter.ts";

/** The dead letters that an action reaches. */
export interface LetterScope {
  /** Undefined for all dead letters of the queue. */
  readonly ids: readonly string[] | undefined;
  /** Their number with its noun, such as "3 dead letters". */
  readonly amount: string;
  /** The sentence with which a confirmation describes the scope. */
  readonly text: string;
}

/** Returns the scope of the list. `total` includes the messages that are not loaded. */
export function scopeOf(
  peek: Peek,
  { listed, isFiltered }: LetterFilter,
  total: Amount,
): LetterScope {
  if (!isFiltered && peek.nextAfter !== undefined) return wholeQueueScope(total);
  return {
    ids: listed.map(({ messageId }) => messageId),
    amount: plural(listed.length, "dead letter"),
    text: `This applies only to the listed dead letters${isFiltered ? ", which match your filters" : ""}. Keep this tab open until it ends.`,
  };
}

/** Returns the scope of an action that the cluster performs on all dead letters. */
export function wholeQueueScope(total: Amount): LetterScope {
  return {
    ids: undefined,
    amount: formatAmount(total, "dead letter"),
    text: "This applies to all dead letters, including those that are not loaded.",
  };
}
