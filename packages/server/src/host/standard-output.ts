/** Standard output as the log needs it: what its reader does not take is refused, and nothing waits. */
import fs from "node:fs";
import { isatty } from "node:tty";
import type { WriteSome } from "../observe/log-output.ts";

/** Standard output, so that no thread waits for its reader either: the process could not end then. */
export function writeToStandardOutput(): WriteSome {
  const fd = outputWithoutWaiting();
  return (bytes, done) => fs.write(fd, bytes, 0, bytes.length, null, done);
}

function outputWithoutWaiting(): number {
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = fs.constants;
  // Node sets pipes and sockets to answer at once when it opens its stream for them.
  if (!isatty(process.stdout.fd)) return process.stdout.fd;
  try {
    // A terminal is shared with the shell, which wants to wait for it: this is an opening of our own.
    return fs.openSync(`/proc/self/fd/${process.stdout.fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    return process.stdout.fd;
  }
}
