/**
 * Loads a queue's messages page by page. The list reloads only on request and after the user's own changes, so that it
 * does not change while the user reads it.
 */
import type {
  DeadLetterCount,
  DeadLetterSelection,
  HistoryCoverage,
  PeekedMessage,
} from "@kqueuey/contract";
import { useCallback, useEffect, useRef, useState } from "react";
import { changeCount } from "../api/changes.ts";
import { inspectApi } from "../api/clients.ts";
import { REFRESH_MS, valueAfterError } from "../api/live.ts";
import { type Problem, problemOf } from "../api/problem.ts";
import { type RepeatHandle, repeat } from "../api/repeat.ts";

/** The message states that can be listed. */
export type PeekState =
  "next" | "in_flight" | "delayed" | "all" | "ready" | "dead_letters" | "finished";

/** Names a set of dead letters in one of the explicit forms of `DescribeDeadLetters`. */
export interface LetterQuery {
  readonly source?: string;
  readonly store?: string;
  readonly onlyDeletedSources?: boolean;
}

/** The dead letters that the cluster has counted for a list. Every action on the list carries their selection. */
export interface CountedLetters {
  readonly selection: DeadLetterSelection;
  readonly count: number;
  readonly sources: readonly DeadLetterCount[];
}

/** The messages loaded so far. */
export interface Peek {
  readonly messages: readonly PeekedMessage[];
  /** The queue that holds the messages, which may be the dead-letter queue. */
  readonly queue: string;
  readonly atMs: number;
  /** The cursor of the next page, if there is one. */
  readonly nextAfter: bigint | undefined;
  /** The number of messages that a search has examined. */
  readonly examined?: number;
  /** How many of those did not match, but were too long or could not be decoded. */
  readonly partlySearched?: number;
  /** For finished messages, how far back their records reach. */
  readonly history?: HistoryCoverage | undefined;
  /** For dead letters, unless the queue has no store. */
  readonly counted?: CountedLetters;
}

/** The state of the message list. */
export interface PeekResult {
  readonly peek: Peek | undefined;
  /** The error of the last attempt. Loading is retried until it succeeds. */
  readonly problem: Problem | undefined;
  readonly isBusy: boolean;
}

/** The state of the message list, with functions to reload it and to load the next page. */
export interface PeekControls extends PeekResult {
  readonly again: () => void;
  readonly more: () => void;
}

/** Loads the messages that follow a cursor. `before` has the earlier pages. */
type FetchMessages = (query: PeekQuery, signal: AbortSignal, before?: Peek) => Promise<Peek>;

const PAGE_SIZE = 100;
/** An entry loads more of its body when it is expanded. */
const BODY_BYTES = 2_048;
/** A page may be empty although more messages follow. After this many calls the user must ask for more. */
const CALLS_MAX = 20;
const MATCHES_PER_LOAD = 1_000;

const LOADING: PeekResult = { peek: undefined, problem: undefined, isBusy: true };

/** Loads the messages of `queue` that are in `state`. */
export function usePeek(
  queue: string,
  state: PeekState,
  fetchMessages: FetchMessages,
): PeekControls {
  const [result, setResult] = useState(LOADING);
  const loader = useRef<PeekLoader>(undefined);
  useEffect(() => {
    const started = startPeekLoader({ queue, state }, setResult, fetchMessages);
    loader.current = started;
    return () => started.stop();
  }, [queue, state, fetchMessages]);
  const again = useCallback(() => loader.current?.again(), []);
  useEffect(() => changeCount.subscribe(again), [again]);
  const more = useCallback(() => loader.current?.more(), []);
  return { ...result, again, more };
}

/** Controls the loading of one message list. */
export interface PeekLoader {
  again(): void;
  more(): void;
  stop(): void;
}

/** Loads the first page, and further pages on request. `onChange` receives every new state of this list. */
export function startPeekLoader(
  query: QueueQuery,
  onChange: (result: PeekResult) => void,
  fetchMessages: FetchMessages = fetchMatches({ search: "", groupId: "" }),
): PeekLoader {
  let result = LOADING;
  let running: RepeatHandle | undefined;
  const change = (next: Partial<PeekResult>): void => {
    result = { ...result, ...next };
    onChange(result);
  };
  const load = (before?: Peek): void => {
    running?.stop();
    change({ isBusy: true });
    const once = async (signal: AbortSignal): Promise<void> => {
      try {
        const next = await fetchMessages(
          { ...query, after: before?.nextAfter ?? 0n },
          signal,
          before,
        );
        if (signal.aborted) return;
        running?.stop();
        const examined = (before?.examined ?? 0) + (next.examined ?? 0);
        const peek = {
          ...next,
          examined,
          partlySearched: (before?.partlySearched ?? 0) + (next.partlySearched ?? 0),
          messages: [...(before?.messages ?? []), ...next.messages],
        };
        change({ peek, problem: undefined, isBusy: false });
      } catch (error) {
        if (signal.aborted) return;
        const problem = problemOf(error);
        change({ peek: valueAfterError(problem, result.peek), problem, isBusy: false });
      }
    };
    running = repeat(once, { everyMs: REFRESH_MS });
  };
  load();
  return { again: () => load(), more: () => load(result.peek), stop: () => running?.stop() };
}

interface QueueQuery {
  readonly queue: string;
  readonly state: PeekState;
}

/** Selects the messages that follow a cursor, either by their queue and state or as counted dead letters. */
export type PeekQuery = (QueueQuery | Pick<CountedLetters, "selection">) & {
  readonly after: bigint;
};

/** Returns the function that counts dead letters for the first page, and loads every page from that selection. */
export function fetchLetters(letters: LetterQuery, fetchPage: FetchMessages): FetchMessages {
  return async ({ after }, signal, before) => {
    const { selection, count, sources } =
      before?.counted ?? (await inspectApi.describeDeadLetters(letters, { signal }));
    if (selection === undefined)
      return { messages: [], queue: "", nextAfter: undefined, atMs: Date.now() };
    const page = await fetchPage({ selection, after }, signal);
    return { ...page, counted: { selection, count, sources } };
  };
}

/** Returns the function that loads the messages that match the filters, or one page if the filters are empty. */
export function fetchMatches(filters: {
  readonly search: string;
  readonly groupId: string;
}): FetchMessages {
  const wanted = filters.search === "" && filters.groupId === "" ? 1 : MATCHES_PER_LOAD;
  return async (query, signal) => {
    const messages: PeekedMessage[] = [];
    let { after } = query;
    let examined = 0;
    let partlySearched = 0;
    for (let calls = 1; ; calls++) {
      const request = { ...query, ...filters, after, limit: PAGE_SIZE, bodyBytes: BODY_BYTES };
      const page = await inspectApi.peekMessages(request, { signal });
      const { nextAfter, queue, history } = page;
      messages.push(...page.messages);
      examined += page.examined ?? 0;
      partlySearched += page.partlySearched;
      if (messages.length >= wanted || nextAfter === undefined || calls === CALLS_MAX)
        return { messages, nextAfter, queue, history, examined, partlySearched, atMs: Date.now() };
      after = nextAfter;
    }
  };
}
