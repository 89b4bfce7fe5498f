/**
 * The order in which a node leaves, so that nobody notices. `/readyz` says no from the first moment; the port stays
 * open until load balancers have heard of that. Meanwhile another node begins to lead, and calls go on there. Then
 * the port closes, and what is in hand is finished. All of it fits into one time, after which the host may kill the
 * process; it ends sooner when nothing can be answered any more.
 */

export interface StoppingTimes {
  /** How long the port stays open for those who have not heard yet. */
  readonly noticeMs: number;
  /** All in all. */
  readonly drainMs: number;
}

/** What is stopped. */
export interface Leaving {
  /** Tells clients of streams to go elsewhere. */
  goAway(): void;
  /** Gives leadership away. */
  resign(): void;
  /** Answers polls that wait for messages, here and at other nodes, with none. */
  endPolls(): void;
  /** Answers every other call that waits: nobody will. */
  endCalls(): void;
  /** Another node leads, or there is none that could. */
  hasSuccessor(): boolean;
  /** A majority is there, so that calls are still answered. */
  hasMajority(): boolean;
  /** Takes no new connections, and cuts after `graceMs` what is not done; a shorter time may follow. */
  close(graceMs: number): Promise<void>;
}

/** How long a stopping leader waits for its successor before it goes anyway. */
const SUCCESSOR_WAIT_MS = 3_000;
/** Without a majority for so long, another leader is not to be expected. */
const HOPELESS_AFTER_MS = 500;
/** To write the last answers. */
const LAST_WORDS_MS = 500;
const LOOK_EVERY_MS = 10;

export async function leave(node: Leaving, times: StoppingTimes): Promise<void> {
  const beganMs = performance.now();
  const leftMs = (): number => Math.max(0, beganMs + times.drainMs - performance.now());
  node.goAway();
  node.resign();
  await until(() => node.hasSuccessor(), Math.min(SUCCESSOR_WAIT_MS, leftMs()));
  const noticeLeftMs = beganMs + times.noticeMs - performance.now();
  await until(() => !node.hasMajority(), Math.min(noticeLeftMs, leftMs()));
  let isClosed = false;
  const closed = node.close(leftMs()).then(() => {
    isClosed = true;
  });
  let majorityAtMs = performance.now();
  await until(() => {
    // Again and again: a call that was being read may have become a poll since.
    node.endPolls();
    const nowMs = performance.now();
    if (node.hasMajority()) majorityAtMs = nowMs;
    return isClosed || nowMs - majorityAtMs >= HOPELESS_AFTER_MS;
  }, leftMs());
  if (!isClosed) {
    node.endCalls();
    await node.close(Math.min(LAST_WORDS_MS, leftMs()));
  }
  await closed;
}

async function until(isSo: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!isSo() && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
}
