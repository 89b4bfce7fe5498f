/**
 * Decides which dead letters the Redrive and Purge buttons reach. Every action carries the selection from which the
 * list was loaded, so the cluster leaves alone a dead letter that has arrived since, or that was redriven and has
 * failed again. Only an unfiltered list that is too long to load stands for dead letters that are not listed.
 */
import type { DeadLetterCount, PeekedMessage } from "@kqueuey/contract";
import type { CountedLetters, Peek } from "../../messages/peek.ts";
import { count, plural } from "../../text/format.ts";
import type { LetterFilter } from "./letter-filter.ts";

/** The dead letters that an action reaches. */
export interface LetterScope {
  readonly counted: CountedLetters;
  /** Undefined if the action also reaches dead letters that are not loaded. */
  readonly listed: readonly PeekedMessage[] | undefined;
  readonly count: number;
  /** The sentence with which a confirmation describes the scope. */
  readonly text: string;
}

const SOURCES_NAMED = 5;

/** Returns the scope of the list. */
export function scopeOf(
  peek: Peek,
  counted: CountedLetters,
  { listed, isFiltered }: LetterFilter,
): LetterScope {
  if (isFiltered || peek.nextAfter === undefined) {
    const text = `This applies only to the listed dead letters${isFiltered ? ", which match your filters" : ""}.`;
    return { counted, listed, count: listed.length, text };
  }
  const text =
    "This applies to all counted dead letters, including those that are not loaded, but to none that has arrived since.";
  return { counted, listed: undefined, count: counted.count, text };
}

/** Whether the sources of all the dead letters have been deleted. */
export function needsDestination({ sources }: CountedLetters): boolean {
  return sources.length > 0 && sources.every(({ kind }) => kind === "deleted");
}

/** Names the sources of dead letters, such as "orders (12) and deleted queues (3)". */
export function describeSources(sources: readonly DeadLetterCount[]): string {
  const [only] = sources;
  if (only !== undefined && sources.length === 1) return nameOf(only);
  const names = sources
    .slice(0, SOURCES_NAMED)
    .map((each) => `${nameOf(each)} (${count(each.count)})`);
  if (sources.length > names.length)
    names.push(plural(sources.length - names.length, "other source"));
  return new Intl.ListFormat("en-GB").format(names);
}

function nameOf({ kind, source }: DeadLetterCount): string {
  return source ?? (kind === "deleted" ? "deleted queues" : "queues that you may not see");
}
