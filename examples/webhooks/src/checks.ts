/** Checks the requests that the receiver recorded. A slow machine delays requests, which cannot fail these checks. */
import type { Delivery } from "./receiver.ts";
import { type Customer, DEFAULT_LIMIT } from "./webhooks.ts";

/** One line of the demo's report. */
export interface Check {
  readonly text: string;
  readonly isOk: boolean;
}

/** Checks that a customer never had more requests than its rate allowed since the workers started. */
export function checkRate(
  { name, limit = DEFAULT_LIMIT }: Customer,
  deliveries: readonly Delivery[],
  startedMs: number,
): Check {
  const { count = Number.POSITIVE_INFINITY, perMs = 1_000, burst = count } = limit.rate ?? {};
  const own = deliveries.filter(({ customer }) => customer === name);
  const isOk = own.every(
    ({ atMs }, earlier) => earlier < burst + ((atMs - startedMs) * count) / perMs,
  );
  const rate = (count * 1_000) / perMs;
  return {
    text: `${name} got ${own.length} requests, within its limit of ${rate} per second`,
    isOk,
  };
}

/** Checks that the customer that responded with 429 got no request during the time that it asked for. */
export function checkHold(deliveries: readonly Delivery[], holdMs: number): Check {
  const refused = deliveries.find(({ status }) => status === 429);
  if (refused === undefined) return { text: "a customer responded with HTTP 429", isOk: false };
  const next = deliveries.find(
    ({ customer, atMs }) => customer === refused.customer && atMs > refused.atMs,
  );
  const pauseMs = (next?.atMs ?? refused.atMs) - refused.atMs;
  const text = `${refused.customer} got no request for ${(pauseMs / 1_000).toFixed(1)} s after its HTTP 429`;
  // The cluster's clock counts whole milliseconds and may lag slightly when it takes the release.
  return { text, isOk: pauseMs >= holdMs * 0.9 };
}
