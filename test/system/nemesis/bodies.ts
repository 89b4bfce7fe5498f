/** Builds message bodies that are derived entirely from a key, so that every delivered byte can be verified. */

const PATTERN = "the quick brown fox jumps over the lazy dog ";

/** Returns the key of message `index` of sender `name`. It encodes a body size within 50 % of `bytes`. */
export function keyOf(name: string, index: number, bytes: number): string {
  return `${name}-${index}-${Math.max(1, Math.round(bytes * (0.5 + (index % 11) / 10)))}`;
}

/** Returns the body for a key. */
export function bodyOf(key: string): string {
  const bytes = Number(key.slice(key.lastIndexOf("-") + 1));
  const unit = `${PATTERN}${key} `;
  return `${key}|${unit.repeat(Math.ceil(bytes / unit.length))}`;
}

/** Returns the key in a body, or undefined if the body differs from what was sent. */
export function keyIn(body: string): string | undefined {
  const key = body.slice(0, Math.max(0, body.indexOf("|")));
  return /^[\w.]+-\d+-\d+$/.test(key) && body === bodyOf(key) ? key : undefined;
}
