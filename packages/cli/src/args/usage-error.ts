/** The error type for invalid command lines. */

/** A mistake in the arguments that the command detects after parsing. It exits with code 2. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}
