/** React hooks that keep cluster data up to date, by polling or streaming, while the page is visible. */
import { useCallback, useEffect, useRef, useState } from "react";
import { connectionState } from "./clients.ts";
import { type Problem, problemOf } from "./problem.ts";
import { type RepeatHandle, repeat } from "./repeat.ts";

/** Data that refreshes itself. */
export interface Live<T> {
  /** The last response. It is kept when a later call fails, unless its subject is gone or access is denied. */
  readonly value: T | undefined;
  /** The error of the last call, if it failed. */
  readonly problem: Problem | undefined;
  /** Refreshes immediately, for example after a change. */
  readonly refresh: () => void;
}

/** The default polling interval, and the delay before a failed call is retried. */
export const REFRESH_MS = 2_000;
/** A node sends an update at least every ten seconds, so a longer silence means that the node is unreachable. */
const STREAM_TIMEOUT_MS = 15_000;

type Emit<T> = (value: T) => void;

/** When any stream of this page last received a response. */
let lastResponseMs = Number.NEGATIVE_INFINITY;

/** Polls `load`. A new `load` function restarts polling at once, so callers must memoise it with `useCallback`. */
export function usePolling<T>(
  load: (signal: AbortSignal) => Promise<T>,
  everyMs: number = REFRESH_MS,
): Live<T> {
  const follow = useCallback(
    async (signal: AbortSignal, emit: Emit<T>) => emit(await load(signal)),
    [load],
  );
  return useRefreshing(follow, everyMs, false);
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
  return useRefreshing(follow, REFRESH_MS, true);
}

/** Passes each response of a stream to `read`, until `signal` is aborted or the stream times out. */
export async function consumeStream<Item>(
  watch: (signal: AbortSignal) => AsyncIterable<Item>,
  read: (response: Item) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const ending = new AbortController();
  const onTimeout = (): void => {
    // The RPC interceptor ignores aborted calls, so the connection state is set here. The node counts as unreachable
    // only if all streams are silent: without a leader, a node sends no statistics but still sends its status.
    if (performance.now() - lastResponseMs >= STREAM_TIMEOUT_MS) connectionState.set("unreachable");
    ending.abort();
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
  everyMs: number,
  isStream: boolean,
): Live<T> {
  const [state, setState] = useState<Omit<Live<T>, "refresh">>({
    value: undefined,
    problem: undefined,
  });
  const repetition = useRef<RepeatHandle>(undefined);
  useEffect(() => {
    const once = async (signal: AbortSignal): Promise<void> => {
      try {
        await follow(signal, (value) => {
          if (!signal.aborted) setState({ value, problem: undefined });
        });
      } catch (error) {
        const problem = problemOf(error);
        if (!signal.aborted)
          setState(({ value }) => ({ value: valueAfterError(problem, value), problem }));
      }
    };
    const running = repeat(once, { everyMs, isStream });
    repetition.current = running;
    return () => running.stop();
  }, [follow, everyMs, isStream]);
  const refresh = useCallback(() => repetition.current?.now(), []);
  return { ...state, refresh };
}
