/** Narrows the loaded dead letters by a search and a failure reason. The list and its actions share the result. */
import { groupByReason, type ReasonGroup } from "@kqueuey/client/shared";
import type { DeadLetterSelection, PeekedMessage } from "@kqueuey/contract";
import { useEffect, useMemo, useState } from "react";
import { failureOf } from "../../api/dead-letter.ts";
import { type Problem, problemOf } from "../../api/problem.ts";
import { useDebounced } from "../../components/search-field.tsx";
import type { Peek } from "../../messages/peek.ts";
import { type LetterMatches, searchLetters } from "./scan.ts";

/** The dead letters that failed for one reason. */
export type LetterGroup = ReasonGroup<PeekedMessage>;

/** The filters and the dead letters that pass them. */
export interface LetterFilter {
  readonly typed: string;
  readonly setTyped: (text: string) => void;
  readonly groups: readonly LetterGroup[];
  readonly chosen: LetterGroup | undefined;
  readonly setReason: (reason: string | undefined) => void;
  readonly listed: readonly PeekedMessage[];
  readonly isFiltered: boolean;
  /** While this is true, `listed` is the result of the previous search. */
  readonly isSearching: boolean;
  readonly partlySearched: number | undefined;
  readonly problem: Problem | undefined;
}

interface SearchResult extends LetterMatches {
  readonly search: string;
  readonly peek: Peek;
  readonly problem?: Problem;
}

/** Filters the dead letters of `peek`, which was loaded from `selection`. */
export function useLetterFilter(selection: DeadLetterSelection, peek: Peek): LetterFilter {
  const [typed, setTyped] = useState("");
  const [reason, setReason] = useState<string>();
  const [lastResult, setResult] = useState<SearchResult>();
  const wanted = typed.trim();
  const search = useDebounced(wanted);
  useEffect(() => {
    const running = new AbortController();
    const show = (matches: Omit<SearchResult, "search" | "peek">): void => {
      if (!running.signal.aborted) setResult({ search, peek, ...matches });
    };
    if (search === "") setResult(undefined);
    else {
      searchLetters({ selection, search }, peek.messages, running.signal).then(
        show,
        (error: unknown) => show({ ids: new Set(), partlySearched: 0, problem: problemOf(error) }),
      );
    }
    return () => running.abort();
  }, [selection, search, peek]);
  const result = wanted === "" ? undefined : lastResult;
  const found = useMemo(
    () => peek.messages.filter(({ messageId }) => result?.ids.has(messageId) ?? true),
    [peek, result],
  );
  const groups = useMemo(() => {
    const present = groupByReason(found, failureOf);
    // A chosen reason stays during a search without a match in it. Dropping it would widen the list and its actions.
    const isMissing = reason !== undefined && !present.some((group) => group.reason === reason);
    return isMissing ? [...present, { reason, letters: [] }] : present;
  }, [found, reason]);
  const chosen = groups.find((group) => group.reason === reason);
  // Without a search, the reason is empty only if its last dead letter has gone.
  if (wanted === "" && chosen?.letters.length === 0) setReason(undefined);
  return {
    typed,
    setTyped,
    groups,
    chosen,
    setReason,
    listed: chosen?.letters ?? found,
    isFiltered: wanted !== "" || chosen !== undefined,
    isSearching: wanted !== "" && (result?.search !== wanted || result.peek !== peek),
    partlySearched: result?.partlySearched,
    problem: result?.problem,
  };
}
