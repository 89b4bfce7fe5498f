/** React hooks that keep cluster data up to date, by polling or streaming, while the page is visible. */
import { Code, ConnectError } from "@connectrpc/connect";
import { useCallback, useEffect, useRef, useState } from "react";
import { connectionState, recordConnection } from "./clients.ts";
import { type Problem, problemOf } from "./problem.ts";
import { type RepeatHandle, repeat } from "./repeat.ts";
import { type Staleness, useReportStaleness } from "./staleness.ts";

/** Data that refreshes itself. */
export interface Live<T> {
  /** The last response. It is kept when a later call fails, unless its subject is gone or access is denied. */
  readonly value: T | undefined;
  /** The error of the last call, if it failed. */
  readonly problem: Problem | undefined;
  /** Whether `value` may be out of date. A page must not derive a verdict from a stale value. */
  readonly isStale: boolean;
  /** Refreshes immediately, for example after a change. */
  readonly refresh: () => void;
}

/** The default polling interval, and the longest delay before a call is retried after a temporary error. */
export const REFRESH_MS = 2_000;
/** A node sends an update at least every ten seconds, so a longer silence means that the node is unreachable. */
const STREAM_TIMEOUT_MS = 15_000;
/** The longest delay that a browser's timer supports, which is almost 25 days. */
const TIMER_MS_MAX = 2 ** 31 - 1;

type Emit<T> = (value: T) => void;

interface RefreshOptions {
  readonly everyMs: number;
  readonly isStream: boolean;
  readonly hasFigures: boolean;
}

interface LiveState<T> {
  readonly value?: T | undefined;
  readonly problem?: Problem | undefined;
  readonly staleness?: Staleness | undefined;
}

/** When any stream of this page last received a response. */
let lastResponseMs = Number.NEGATIVE_INFINITY;

/**
 * Polls `load`. A new `load` function restarts polling at once, so callers must memoise it with `useCallback`. A stale
 * value marks the whole page as stale, unless `hasFigures` is false because the caller never shows a stale value.
 */
export function usePolling<T>(
  load: (signal: AbortSignal) => Promise<T>,
  everyMs: number = REFRESH_MS,
  { hasFigures = true } = {},
): Live<T> {
  const follow = useCallback(
    async (signal: AbortSignal, emit: Emit<T>) => emit(await load(signal)),
    [load],
  );
  return useRefreshing(follow, { everyMs, isStream: false, hasFigures });
}

/** Like `usePolling`, for a costly call: it repeats only on `refresh`, after a temporary error or in a reopened tab. */
export function useLoading<T>(load: (signal: AbortSignal) => Promise<T>): Live<T> {
  return usePolling(load, TIMER_MS_MAX, { hasFigures: false });
}

/** Subscribes to the server stream that `watch` opens and maps each response with `read`. Both must be memoised. */
export function useStream<T, Item>(
  watch: (signal: AbortSignal) => AsyncIterable<Item>,
  read: (response: Item, signal: AbortSignal) => Promise<T> | T,
): Live<T> {
  const follow = useCallback(
    (signal: AbortSignal, emit: Emit<T>) =>
      consumeStream(watch, async (response) => emit(await read(response, signal)), signal),
    [watch, read],
  );
  return useRefreshing(follow, { everyMs: REFRESH_MS, isStream: true, hasFigures: true });
}

/** Passes each response of a stream to `read`. Rejects when the stream ends, times out or is aborted by `signal`. */
export async function consumeStream<Item>(
  watch: (signal: AbortSignal) => AsyncIterable<Item>,
  read: (response: Item) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const ending = new AbortController();
  const onTimeout = (): void => {
    // The RPC interceptor ignores aborted calls, so the connection state is set here. The node counts as unreachable
    // only if all streams are silent: without a leader, a node sends no statistics but still sends its status.
    if (performance.now() - lastResponseMs >= STREAM_TIMEOUT_MS) recordConnection("unreachable");
    ending.abort(new ConnectError("the stream is silent", Code.DeadlineExceeded));
  };
  let timer = setTimeout(onTimeout, STREAM_TIMEOUT_MS);
  try {
    for await (const response of watch(AbortSignal.any([signal, ending.signal]))) {
      clearTimeout(timer);
      lastResponseMs = performance.now();
      if (connectionState.get() === "unreachable") connectionState.set("open");
      await read(response);
      timer = setTimeout(onTimeout, STREAM_TIMEOUT_MS);
    }
    throw new ConnectError("the node is stopping", Code.Unavailable);
  } finally {
    clearTimeout(timer);
    // Close the stream even if `read` threw: a browser allows only six connections per node.
    ending.abort();
  }
}

/** Returns the value to keep showing after an error: none if its subject was deleted or access is now denied. */
export function valueAfterError<T>({ kind }: Problem, value: T | undefined): T | undefined {
  return kind === "no-queue" || kind === "no-topic" || kind === "denied" ? undefined : value;
}

function useRefreshing<T>(
  follow: (signal: AbortSignal, emit: Emit<T>) => Promise<void>,
  { everyMs, isStream, hasFigures }: RefreshOptions,
): Live<T> {
  const [{ value, problem, staleness }, setState] = useState<LiveState<T>>({});
  const receivedAtMs = useRef(0);
  const repetition = useRef<RepeatHandle>(undefined);
  useEffect(() => {
    const markStale = (why?: Problem): void =>
      setState((last) => {
        const kept = why === undefined ? last.value : valueAfterError(why, last.value);
        const stale = { receivedAtMs: receivedAtMs.current, problem: why };
        return { value: kept, problem: why, staleness: kept === undefined ? undefined : stale };
      });
    const once = async (signal: AbortSignal): Promise<number | undefined> => {
      try {
        await follow(signal, (next) => {
          if (signal.aborted) return;
          receivedAtMs.current = Date.now();
          setState({ value: next });
        });
      } catch (error) {
        if (!signal.aborted) {
          const why = problemOf(error);
          markStale(why);
          if (why.kind === "unreachable" || why.kind === "retry") return REFRESH_MS;
        } else if (document.hidden) markStale();
      }
      return undefined;
    };
    const running = repeat(once, { everyMs, isStream });
    repetition.current = running;
    return () => running.stop();
  }, [follow, everyMs, isStream]);
  useReportStaleness(hasFigures ? staleness : undefined);
  const refresh = useCallback(() => repetition.current?.now(), []);
  return { value, problem, isStale: staleness !== undefined, refresh };
}
