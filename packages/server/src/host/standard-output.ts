/**
 * Non-blocking writes to standard output for the logger. If the reader falls behind, a write fails instead of blocking.
 */
import fs from "node:fs";
import { isatty } from "node:tty";

/** Writes as much of `bytes` as possible without blocking. Fails with EAGAIN if nothing can be written now. */
export type WriteSome = (
  bytes: Uint8Array,
  done: (error: NodeJS.ErrnoException | null, written: number) => void,
) => void;

/**
 * Returns a writer for standard output that never blocks a thread, because a blocked thread would prevent the process
 * from exiting.
 */
export function writeToStandardOutput(): WriteSome {
  const fd = openNonBlockingOutput();
  return (bytes, done) => fs.write(fd, bytes, 0, bytes.length, null, done);
}

function openNonBlockingOutput(): number {
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = fs.constants;
  // Node makes pipes and sockets non-blocking when it creates `process.stdout`.
  if (!isatty(process.stdout.fd)) return process.stdout.fd;
  try {
    // A terminal is shared with the shell, which expects blocking I/O, so open a separate descriptor for it.
    return fs.openSync(`/proc/self/fd/${process.stdout.fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    return process.stdout.fd;
  }
}
