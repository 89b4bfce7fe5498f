/** Emits process warnings for errors that have no listener, or that a listener itself threw. */
import { inspect } from "node:util";
import { isPromiseLike } from "./promise-like.ts";

const WARNING_NAME = "KQueueyWorkerWarning";

/** Emits `error` with its stack trace, after `context` if that is given. It never throws. */
export function warn(error: unknown, context?: string): void {
  const text = printable(error);
  const line = context === undefined ? text : `${context}: ${text}`;
  process.emitWarning(line, WARNING_NAME);
  // Node prints warnings with a listener of its own, which NODE_NO_WARNINGS and --no-warnings remove. People set those
  // to hide notices about experimental features, and do not expect them to hide failing jobs.
  // biome-ignore lint/suspicious/noConsole: unlike a write to the stream, the console tolerates a closed pipe
  if (process.listenerCount("warning") === 0) console.error(`${WARNING_NAME}: ${line}`);
}

/** If a callback returned a promise that nothing awaits, turns its rejection into a warning. */
export function warnIfRejected(result: unknown): void {
  if (isPromiseLike(result)) Promise.resolve(result).catch(warn);
}

/** Wraps a listener so that its exception or rejection becomes a warning and cannot end the process. */
export function contained<Args extends readonly unknown[]>(
  listener: (...args: Args) => unknown,
): (...args: Args) => void {
  return (...args) => {
    try {
      warnIfRejected(listener(...args));
    } catch (thrown) {
      warn(thrown);
    }
  };
}

function printable(error: unknown): string {
  try {
    if (error instanceof Error) return `${error.stack ?? error.message}`;
    return typeof error === "string" ? error : inspect(error, { depth: 0 });
  } catch {
    return "an error that cannot be converted to text";
  }
}
