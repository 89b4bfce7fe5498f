/** Runs a search across all queues. It makes a few bounded calls for each request of the user, and never polls. */
import {
  type FindMessagesRequest,
  type FindMessagesResponse,
  mergeSearchGaps,
} from "@kqueuey/contract";
import { useEffect, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { type Problem, problemOf } from "../../api/problem.ts";

/** What to search for. */
export interface SearchQuery {
  readonly text: string;
  readonly by: string;
  /** How far back to search, or undefined for no limit. */
  readonly periodMs: number | undefined;
}

type Found = Pick<FindMessagesResponse, "matches" | "gaps" | "examined" | "cursor">;

/** The results so far, with functions to repeat and to continue the search. */
export interface SearchControls {
  readonly found: Found | undefined;
  readonly problem: Problem | undefined;
  readonly isBusy: boolean;
  readonly again: () => void;
  readonly more: () => void;
}

/** One request of the user. All that continue a search have its start time, so that they cover the same time range. */
interface Step {
  readonly startedAtMs: number;
  readonly before?: Found | undefined;
}

/** A step ends after this many calls, or once it has added this many matches. */
const CALLS_MAX = 3;
const MATCHES_MAX = 100;
const NOTHING: Found = { matches: [], gaps: [], examined: 0, cursor: "" };

/** Starts the search. The caller must remount for another query. */
export function useSearch({ text, by, periodMs }: SearchQuery): SearchControls {
  const [step, setStep] = useState<Step>(() => ({ startedAtMs: Date.now() }));
  const [ended, setEnded] = useState<{ step: Step; found: Found | undefined; problem?: Problem }>();
  useEffect(() => {
    const { startedAtMs, before } = step;
    const running = new AbortController();
    const sinceMs = BigInt(periodMs === undefined ? 0 : startedAtMs - periodMs);
    const request = { text, by, sinceMs };
    continueSearch(request, before ?? NOTHING, running.signal).then(
      (found) => setEnded({ step, found }),
      (error: unknown) => {
        if (!running.signal.aborted) setEnded({ step, found: before, problem: problemOf(error) });
      },
    );
    return () => running.abort();
  }, [text, by, periodMs, step]);
  return {
    found: ended?.found,
    problem: ended?.problem,
    isBusy: ended?.step !== step,
    again: () => setStep({ startedAtMs: Date.now() }),
    more: () => setStep({ ...step, before: ended?.found }),
  };
}

/** Follows the cursor of `before` for one step, and returns all results so far. */
export async function continueSearch(
  request: Pick<FindMessagesRequest, "text" | "by" | "sinceMs">,
  before: Found,
  signal: AbortSignal,
): Promise<Found> {
  let found = before;
  for (let calls = 1; ; calls++) {
    found = append(
      found,
      await inspectApi.findMessages({ ...request, cursor: found.cursor }, { signal }),
    );
    const isFull = found.matches.length - before.matches.length >= MATCHES_MAX;
    if (found.cursor === "" || isFull || calls === CALLS_MAX) return found;
  }
}

function append(before: Found, page: Found): Found {
  return {
    matches: withoutRepeats([...before.matches, ...page.matches]).sort(
      (a, b) => Number(a.message?.sentAtMs) - Number(b.message?.sentAtMs),
    ),
    gaps: mergeSearchGaps(before.gaps, page.gaps),
    examined: before.examined + page.examined,
    cursor: page.cursor,
  };
}

/** Leaves out the history's record that a message was dead-lettered if the dead letter itself is listed. */
function withoutRepeats(matches: Found["matches"]): Found["matches"] {
  const dead = new Set(
    matches.filter(({ state }) => state === "dead").map(({ message }) => message?.messageId),
  );
  return matches.filter(
    ({ message }) => message?.finished?.outcome !== "dead" || !dead.has(message.messageId),
  );
}
