/** Returns a duration as an unsigned integer for a request. Fake timers in users' tests can move the clock back. */
export function elapsedMs(sinceMs: number, nowMs: number): number {
  return Math.max(0, Math.floor(nowMs - sinceMs));
}
