/**
 * The graceful shutdown sequence of a node:
 *
 * 1. `/readyz` starts to fail, but the client port stays open until load balancers have noticed.
 * 2. Meanwhile leadership is transferred, and calls are forwarded to the new leader.
 * 3. The port closes, and in-flight requests finish.
 *
 * The whole sequence has one time limit, because the process manager may kill the process afterwards. The sequence ends
 * early if there is no quorum to complete the remaining calls.
 */

/** The timeouts of a graceful shutdown. */
export interface ShutdownOptions {
  /** How long the port stays open for clients and load balancers that have not yet noticed the shutdown. */
  readonly noticeMs: number;
  /** The time limit of the whole shutdown. */
  readonly drainMs: number;
}

/** The operations on the node that the shutdown sequence uses. */
export interface ShutdownSteps {
  /** Tells stream clients to reconnect to another node. */
  goAway(): void;
  /** Starts transferring leadership. */
  resign(): void;
  /** Completes waiting long polls, both local and forwarded, with an empty response. */
  endPolls(): void;
  /** Fails all other waiting calls, which can no longer complete. */
  endCalls(): void;
  /** True if this node leads no group, or no other node is reachable. */
  hasSuccessor(): boolean;
  /** True if a quorum is reachable, so that calls can still complete. */
  hasQuorum(): boolean;
  /**
   * Stops accepting connections and aborts unfinished requests after `graceMs`. A later call may shorten the grace
   * period.
   */
  close(graceMs: number): Promise<void>;
}

/** How long a stopping leader waits for the leadership transfer before it continues anyway. */
const SUCCESSOR_WAIT_MS = 3_000;
/** After this long without a quorum, the node stops waiting for in-flight calls. */
const NO_QUORUM_TIMEOUT_MS = 500;
/** Time allowed for writing the final responses. */
const FINAL_RESPONSES_MS = 500;
const POLL_INTERVAL_MS = 10;

/** Runs the shutdown sequence. Resolves when the client port is closed. */
export async function drainNode(node: ShutdownSteps, times: ShutdownOptions): Promise<void> {
  const beganMs = performance.now();
  const leftMs = (): number => Math.max(0, beganMs + times.drainMs - performance.now());
  const handOver = (): Promise<void> => {
    node.resign();
    return until(() => node.hasSuccessor(), Math.min(SUCCESSOR_WAIT_MS, leftMs()));
  };
  node.goAway();
  await handOver();
  const hasHandedOver = node.hasSuccessor();
  const noticeLeftMs = beganMs + times.noticeMs - performance.now();
  await until(() => !node.hasQuorum(), Math.min(noticeLeftMs, leftMs()));
  // During the notice period, a data group may have returned to this node, which is still its preferred leader.
  if (hasHandedOver && !node.hasSuccessor()) await handOver();
  let isClosed = false;
  const closed = node.close(leftMs()).then(() => {
    isClosed = true;
  });
  let quorumAtMs = performance.now();
  await until(() => {
    // End long polls repeatedly, because a request that was still being read may have become a long poll in the
    // meantime.
    node.endPolls();
    const nowMs = performance.now();
    if (node.hasQuorum()) quorumAtMs = nowMs;
    return isClosed || nowMs - quorumAtMs >= NO_QUORUM_TIMEOUT_MS;
  }, leftMs());
  if (!isClosed) {
    node.endCalls();
    await node.close(Math.min(FINAL_RESPONSES_MS, leftMs()));
  }
  await closed;
}

async function until(condition: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!condition() && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}
