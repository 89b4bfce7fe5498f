/** The error for a subscription filter that cannot be compiled. */

/** A filter is malformed or exceeds a limit. Each API puts its own name for the filter in front of the message. */
export class FilterError extends Error {
  override readonly name: string = "FilterError";
}

const QUOTED_LENGTH_MAX = 120;

/** Formats a key, a value or valid conditions as JSON, shortened to fit in a message. */
export function quoted(value: unknown): string {
  const text = JSON.stringify(value);
  if (text.length <= QUOTED_LENGTH_MAX) return text;
  return `${text.slice(0, QUOTED_LENGTH_MAX).replace(/\p{Surrogate}$/u, "")}…`;
}
