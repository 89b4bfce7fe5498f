/**
 * Assertions that stay enabled in production. A failed assertion means a bug in the program, not bad input, so the
 * replica stops instead of continuing from an unexpected state. Never catch one and continue.
 */

/** Thrown when an assertion fails. `main` decides what to do with it; nothing else catches it. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Throws `AssertionError` unless `condition` holds. Keep the message constant, because this runs on hot paths. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/**
 * Returns `value`, asserting that it is neither null nor undefined. Use it for lookups that an invariant guarantees.
 */
export function must<T>(value: T | undefined | null, message: string): T {
  if (value === undefined || value === null) throw new AssertionError(message);
  return value;
}

/** Marks the default branch of an exhaustive switch, so that a missing case is a compile error. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}
