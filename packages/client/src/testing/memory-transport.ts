/** The parts of an in-memory `Transport` that both test clusters share. */
import type { SocketEvents, StreamSocket } from "../api/transport.ts";
import { noop } from "../async/noop.ts";

/** Returns a socket whose connection attempt fails with `reason`. */
export function failedSocket(events: SocketEvents, reason: string): StreamSocket {
  queueMicrotask(() => events.closed(reason));
  return { send: noop, ping: noop, terminate: noop, bufferedBytes: () => 0 };
}

/** Returns a generator of numbers in [0, 1) that yields the same sequence in every test run. */
export function deterministicRandom(): () => number {
  let state = 0x9e37_79b9;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 0x1_0000_0000;
  };
}

/** Reports an internal error of the in-memory server, which the client sees only as INTERNAL. */
export function warnOfServerFault(error: unknown): void {
  process.emitWarning(`internal error in the KQueuey test cluster: ${String(error)}`);
}
