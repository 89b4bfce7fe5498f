/**
 * A *probe* is a message whose delay or time to live ends shortly before or shortly after the end of an outage. The
 * checker predicts from true time alone which probes a worker receives, and shares no code with the cluster's clocks.
 */
import type { Violation } from "../checkers/checker.ts";

/** The options of one message. */
export interface Probe {
  readonly delayMs?: number;
  readonly ttlMs?: number;
}

/** The distance of a deadline from the end of the outage. It exceeds the time that the cluster needs to recover. */
const MARGIN_MS = 120_000;
const TTL_MS_MAX = 2 ** 32 - 1;
const DUE_MS_MAX = 366 * 86_400_000;
/** More expiries than one log entry processes. */
const BACKLOG = 2_500;

const PROMISES = {
  "outage-counted": "delays and times to live count the whole of an outage",
  "outage-not-exceeded": "one wrong clock ends no delay and no time to live",
  "outage-retention": "retention does not count an outage",
} as const;

/** Returns the messages to send before an outage. */
export function probesFor(outageMs: number, hasBacklog: boolean): Probe[] {
  const [before, after] = [outageMs - MARGIN_MS, outageMs + MARGIN_MS];
  const expiring = { ttlMs: Math.min(before, TTL_MS_MAX) };
  return [
    ...Array.from({ length: hasBacklog ? BACKLOG : 1 }, () => expiring),
    {},
    { delayMs: MARGIN_MS },
    { delayMs: MARGIN_MS, ttlMs: MARGIN_MS },
    { delayMs: Math.min(before, DUE_MS_MAX) },
    ...(after <= DUE_MS_MAX ? [{ delayMs: after }] : []),
    ...(after <= TTL_MS_MAX ? [{ ttlMs: after }] : []),
  ];
}

/** Returns the violations, given the probes that a worker received when it drained the queue after the outage. */
export function checkProbes(
  probes: readonly Probe[],
  received: ReadonlySet<Probe>,
  outageMs: number,
): Violation[] {
  return [...new Set(probes)].flatMap((probe) => {
    const checker = violatedBy(probe, received.has(probe), outageMs);
    if (checker === undefined) return [];
    const fate = received.has(probe) ? "delivered" : "not delivered";
    const what = `a message with the options ${JSON.stringify(probe)} was ${fate} after an outage of ${outageMs} ms`;
    return [{ checker, promise: PROMISES[checker], what }];
  });
}

function violatedBy(
  { delayMs = 0, ttlMs }: Probe,
  isReceived: boolean,
  outageMs: number,
): keyof typeof PROMISES | undefined {
  if (delayMs > outageMs) return isReceived ? "outage-not-exceeded" : undefined;
  if (ttlMs !== undefined && delayMs + ttlMs < outageMs)
    return isReceived ? "outage-counted" : undefined;
  if (isReceived) return undefined;
  if (ttlMs !== undefined) return "outage-not-exceeded";
  return delayMs > MARGIN_MS ? "outage-counted" : "outage-retention";
}
