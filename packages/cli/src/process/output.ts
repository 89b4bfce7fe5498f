/**
 * Makes sure that standard output is written completely. Data that does not fit into a pipe (64 KiB on Linux) is
 * buffered in this process, and would be lost if the process exited before a slow reader consumed it.
 */
import { Writable } from "node:stream";

/**
 * Returns a stream for a standard output that is redirected to a file. `write` returns the number of bytes written. A
 * nearly full disk accepts a partial write, which Node's own stream would silently treat as complete.
 */
export function fileOutput(write: (bytes: Uint8Array, from: number) => number): Writable {
  return new Writable({
    write(bytes: Uint8Array, _encoding, done) {
      try {
        for (let at = 0; at < bytes.length;) at += write(bytes, at);
        done();
      } catch (error) {
        done(error instanceof Error ? error : new Error(String(error)));
      }
    },
  });
}

/** Resolves with true once all output is flushed, or with false if the reader is gone or `signal` is aborted first. */
export function outputFlushed(output: Writable, signal: AbortSignal): Promise<boolean> {
  if (output.writableLength === 0 || signal.aborted) {
    return Promise.resolve(output.writableLength === 0 && output.errored === null);
  }
  return new Promise((resolve) => {
    const onAbort = (): void => resolve(false);
    signal.addEventListener("abort", onAbort, { once: true });
    // The callback of an empty write runs after all earlier writes have completed.
    output.write("", (error) => {
      signal.removeEventListener("abort", onAbort);
      resolve(error === null || error === undefined);
    });
  });
}
