/** Formats the durations in warnings and explanations about messages. */

const UNITS = [
  [86_400, "d"],
  [3_600, "h"],
  [60, "min"],
  [1, "s"],
] as const;

/** Formats a duration with at most two units: 14 s, 4 min 10 s, 3 h 5 min. */
export function formatDuration(ms: number): string {
  let seconds = Math.max(0, Math.round(ms / 1_000));
  const parts: string[] = [];
  for (const [unit, name] of UNITS) {
    const count = Math.floor(seconds / unit);
    if (count === 0 && parts.length === 0 && unit > 1) continue;
    seconds -= count * unit;
    if (count > 0 || parts.length === 0) parts.push(`${count} ${name}`);
    if (parts.length === 2 || seconds === 0) break;
  }
  return parts.join(" ");
}
