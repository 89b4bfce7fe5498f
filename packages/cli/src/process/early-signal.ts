/**
 * Detects a SIGTERM that reached PID 1 of a container before the program could listen to it.
 *
 * Node starts with one-shot handlers for SIGINT and SIGTERM, which restore the default action and raise the signal
 * again. The kernel applies no default action to PID 1, so the process continues, and the container would run until it
 * is killed. The only trace of the signal is that its handler is gone.
 */
import { readFileSync } from "node:fs";

/** Signal N is bit N - 1 of the mask of caught signals. */
const SIGINT_BIT = 1 << 1;
const SIGTERM_BIT = 1 << 14;

/** The code that a container reports if SIGTERM ends its process by the default action. */
export const TERMINATED_EXIT_CODE = 143;

/** Must be called just before the process adds its first listener for SIGTERM. */
export function hasMissedSigterm(
  pid: number = process.pid,
  readStatus: () => string = readOwnStatus,
): boolean {
  if (pid !== 1) return false;
  const [, mask = "0"] = /^SigCgt:\s*\w*(\w{4})$/m.exec(readStatus()) ?? [];
  // Without a handler for SIGINT, the runtime has installed neither handler, or the kernel does not report them.
  return (Number.parseInt(mask, 16) & (SIGINT_BIT | SIGTERM_BIT)) === SIGINT_BIT;
}

function readOwnStatus(): string {
  try {
    return readFileSync("/proc/self/status", "latin1");
  } catch {
    return "";
  }
}
