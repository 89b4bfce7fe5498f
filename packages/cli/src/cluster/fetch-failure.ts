/** Unwraps the errors of `fetch`, whose own message is only "fetch failed". */

/** Returns the underlying cause of an error, or the error itself if it has none. */
export function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error;
}
