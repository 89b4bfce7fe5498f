/** Runs a search across all queues. It makes one bounded call for each request of the user, and never polls. */
import type { FindMessagesResponse } from "@kqueuey/contract";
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

/** One call. All calls that continue a search have its start time, so that they cover the same time range. */
interface Step {
  readonly startedAtMs: number;
  readonly before?: Found | undefined;
}

/** Starts the search. The caller must remount for another query. */
export function useSearch({ text, by, periodMs }: SearchQuery): SearchControls {
  const [step, setStep] = useState<Step>(() => ({ startedAtMs: Date.now() }));
  const [ended, setEnded] = useState<{ step: Step; found: Found | undefined; problem?: Problem }>();
  useEffect(() => {
    const { startedAtMs, before } = step;
    const running = new AbortController();
    const sinceMs = BigInt(periodMs === undefined ? 0 : startedAtMs - periodMs);
    const request = { text, by, sinceMs, cursor: before?.cursor ?? "" };
    inspectApi.findMessages(request, { signal: running.signal }).then(
      (page) => setEnded({ step, found: before === undefined ? page : append(before, page) }),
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

function append(before: Found, page: Found): Found {
  const gaps = [...before.gaps.filter(({ reason }) => reason !== "unfinished"), ...page.gaps];
  return {
    matches: [...before.matches, ...page.matches].sort(
      (a, b) => Number(a.message?.sentAtMs) - Number(b.message?.sentAtMs),
    ),
    gaps: [...new Map(gaps.map((gap) => [gap.text, gap])).values()],
    examined: before.examined + page.examined,
    cursor: page.cursor,
  };
}
