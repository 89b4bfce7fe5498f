/** Repeats a call at an interval, never concurrently and only while the page is visible. */

/** A handle to a repeating call. */
export interface RepeatHandle {
  /** Calls immediately, or as soon as the call in flight has finished. */
  now(): void;
  stop(): void;
}

/** The part of `document` that reports the page's visibility. */
export type PageVisibility = EventTarget & Pick<Document, "hidden">;

/** How a call is repeated. */
export interface RepeatOptions {
  /** The delay between the end of one call and the start of the next. */
  readonly everyMs: number;
  /** Whether the call is a stream. A stream is aborted when the page is hidden or `now` is called. */
  readonly isStream?: boolean;
  readonly page?: PageVisibility;
}

/** Starts repeating `call`, which must never reject. It may resolve to a delay that replaces `everyMs` once. */
export function repeat(
  call: (signal: AbortSignal) => Promise<unknown>,
  { everyMs, isStream = false, page = document }: RepeatOptions,
): RepeatHandle {
  let stopped = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let running: AbortController | undefined;
  let again = false;

  const run = async (): Promise<void> => {
    clearTimeout(timer);
    if (stopped) return;
    if (running !== undefined) {
      again = !page.hidden;
      if (isStream) running.abort();
      return;
    }
    if (page.hidden) return;
    running = new AbortController();
    const result = await call(running.signal);
    running = undefined;
    if (stopped) return;
    const delayMs = typeof result === "number" ? result : everyMs;
    timer = setTimeout(start, again ? 0 : delayMs);
    again = false;
  };
  const start = (): void => void run();

  page.addEventListener("visibilitychange", start);
  start();
  return {
    now: start,
    stop() {
      stopped = true;
      running?.abort();
      clearTimeout(timer);
      page.removeEventListener("visibilitychange", start);
    },
  };
}
